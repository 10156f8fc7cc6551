//! Adds or removes a key by which clients sign DNS updates (TSIG).

use crate::changes::{Asked, RequestError, Result, parsed, zone_name};
use data_encoding::BASE64;
use gslb_model::DnsName;
use gslb_model::zone::type_number;
use gslb_state::Command;
use gslb_state::tsig::{KeyScope, NewTsigKey, SetTsigKey};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A key, and the records that it may change.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeyRequest {
    /// Its name, as clients send it.
    pub name: String,
    /// `hmac-sha256`, `hmac-sha384` or `hmac-sha512`.
    #[serde(default = "default_algorithm")]
    pub algorithm: String,
    /// The secret, in base 64.
    pub secret: String,
    /// The zones that it may change; none: it is for a secondary server or a primary.
    #[serde(default)]
    pub zones: Vec<String>,
    /// Names within the zone, where `*` stands for any labels; none: all names.
    #[serde(default)]
    pub names: Vec<String>,
    /// Types, as `TXT`; none: all.
    #[serde(default)]
    pub types: Vec<String>,
    /// Whether it may also read its zones by a transfer (AXFR).
    #[serde(default)]
    pub transfer: bool,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

fn default_algorithm() -> String {
    "hmac-sha256".to_owned()
}

/// Without the secret.
impl std::fmt::Debug for KeyRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "KeyRequest({})", self.name)
    }
}

/// The key that is to go.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveKeyRequest {
    /// Its name.
    pub name: String,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

/// Shortest secret, bytes: what is shorter can be guessed from one signature.
const SECRET_MIN: usize = 16;

impl KeyRequest {
    pub(in crate::changes) fn command(self, on: &Asked<'_>) -> Result<Command> {
        let bad = |what: String| RequestError::bad(what);
        let name: DnsName = parsed("name", &self.name)?;
        let algorithm = parsed("algorithm", &self.algorithm)?;
        let secret = BASE64.decode(self.secret.trim().as_bytes());
        let secret = secret.map_err(|why| bad(format!("`secret`: it is no base 64: {why}")))?;
        if secret.len() < SECRET_MIN {
            return Err(bad(format!("`secret`: it has fewer than {SECRET_MIN} bytes")));
        }
        let mut may = KeyScope { reads: self.transfer, ..KeyScope::default() };
        for zone in &self.zones {
            let zone = zone_name(zone)?;
            if !on.state.config.zones.contains_key(&zone) {
                return Err(RequestError::not_found(format!("there is no zone {zone}")));
            }
            may.zones.insert(zone);
        }
        if may.zones.is_empty()
            && (self.transfer || !self.names.is_empty() || !self.types.is_empty())
        {
            return Err(bad(
                "`zones`: names, types and transfers need at least one zone".to_owned()
            ));
        }
        may.names =
            self.names.iter().map(|name| within(name, &may.zones)).collect::<Result<_>>()?;
        for word in &self.types {
            let rtype = type_number(word.trim());
            may.types
                .insert(rtype.ok_or_else(|| bad(format!("`types`: there is no type {word}")))?);
        }
        let sealed = on.keys.seal_tsig(&secret)?;
        let key = Some(NewTsigKey { algorithm, sealed, may });
        Ok(Command::SetTsigKey(SetTsigKey { name, key, reason: self.reason }))
    }
}

/// A pattern within its zone: people also write the whole name.
fn within(pattern: &str, zones: &BTreeSet<DnsName>) -> Result<String> {
    let pattern = pattern.trim().trim_end_matches('.').to_ascii_lowercase();
    if pattern != "@" {
        parsed::<DnsName>("names", &pattern)?;
    }
    let inside = zones.iter().find_map(|zone| {
        let zone = zone.to_string();
        let head = pattern.strip_suffix(zone.trim_end_matches('.'))?;
        if head.is_empty() { Some("@") } else { head.strip_suffix('.') }
    });
    if inside.is_some() && zones.len() > 1 {
        return Err(RequestError::bad(format!(
            "`names`: {pattern} is in one of the zones only: add a key for that zone"
        )));
    }
    Ok(inside.map_or_else(|| pattern.clone(), str::to_owned))
}

impl RemoveKeyRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Command> {
        let (name, key) = (parsed("name", &self.name)?, None);
        Ok(Command::SetTsigKey(SetTsigKey { name, key, reason: self.reason }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_are_meant_within_the_zone() {
        let zones = ["shop.example.".parse().unwrap()].into();
        for (typed, meant) in [
            ("_acme-challenge.*", "_acme-challenge.*"),
            ("WWW.shop.example.", "www"),
            ("shop.example", "@"),
            ("*.dyn.shop.example", "*.dyn"),
            ("@", "@"),
            ("myshop.example", "myshop.example"),
        ] {
            assert_eq!(within(typed, &zones).unwrap(), meant);
        }
        assert!(within("a..b", &zones).is_err());
    }
}
