//! Adds or removes a TSIG key, with which clients sign DNS updates.

use crate::changes::{RequestContext, RequestError, Result, parse_field, zone_name};
use data_encoding::BASE64;
use gslb_model::DnsName;
use gslb_model::zone::type_number;
use gslb_state::Command;
use gslb_state::tsig::{KeyScope, NewTsigKey, SetTsigKey};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A request to add or change a TSIG key, including the records that the key may update.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct KeyRequest {
    /// The key name that clients send.
    pub name: String,
    /// The algorithm: `hmac-sha256`, `hmac-sha384` or `hmac-sha512`.
    #[serde(default = "default_algorithm")]
    pub algorithm: String,
    /// The secret, in Base64.
    pub secret: String,
    /// The zones that the key may update. Empty for a key that only authenticates a secondary or primary server.
    #[serde(default)]
    pub zones: Vec<String>,
    /// The names that the key may update, relative to the zone. `*` matches any labels. If empty, all names are
    /// allowed.
    #[serde(default)]
    pub names: Vec<String>,
    /// The record types that the key may update, such as `TXT`. If empty, all types are allowed.
    #[serde(default)]
    pub types: Vec<String>,
    /// Whether the key may also transfer its zones (AXFR).
    #[serde(default)]
    pub transfer: bool,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

fn default_algorithm() -> String {
    "hmac-sha256".to_owned()
}

/// Omits the secret from the debug output.
impl std::fmt::Debug for KeyRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "KeyRequest({})", self.name)
    }
}

/// A request to remove a TSIG key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveKeyRequest {
    /// The name of the key.
    pub name: String,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

/// Minimum length of a secret, in bytes. A shorter secret could be brute-forced from a single signature.
const SECRET_MIN_BYTES: usize = 16;

impl KeyRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Command> {
        let bad = |message: String| RequestError::bad_request(message);
        let name: DnsName = parse_field("name", &self.name)?;
        let algorithm = parse_field("algorithm", &self.algorithm)?;
        let secret = BASE64.decode(self.secret.trim().as_bytes());
        let secret =
            secret.map_err(|reason| bad(format!("`secret` is not valid Base64: {reason}")))?;
        if secret.len() < SECRET_MIN_BYTES {
            return Err(bad(format!("`secret` must be at least {SECRET_MIN_BYTES} bytes long")));
        }
        let mut scope = KeyScope { allows_transfer: self.transfer, ..KeyScope::default() };
        for zone in &self.zones {
            let zone = zone_name(zone)?;
            if !context.state.config.zones.contains_key(&zone) {
                return Err(RequestError::not_found(format!("there is no zone {zone}")));
            }
            scope.zones.insert(zone);
        }
        if scope.zones.is_empty()
            && (self.transfer || !self.names.is_empty() || !self.types.is_empty())
        {
            return Err(bad(
                "`zones`: names, types and transfers need at least one zone".to_owned()
            ));
        }
        scope.names = self
            .names
            .iter()
            .map(|name| relative_pattern(name, &scope.zones))
            .collect::<Result<_>>()?;
        for type_name in &self.types {
            let rtype = type_number(type_name.trim());
            scope.types.insert(
                rtype.ok_or_else(|| bad(format!("`types`: there is no type {type_name}")))?,
            );
        }
        let sealed = context.keys.seal_tsig(&secret)?;
        let key = Some(NewTsigKey { algorithm, sealed, may: scope });
        Ok(Command::SetTsigKey(SetTsigKey { name, key, reason: self.reason }))
    }
}

/// Makes a name pattern relative to its zone, because users also enter fully qualified names.
fn relative_pattern(pattern: &str, zones: &BTreeSet<DnsName>) -> Result<String> {
    let pattern = pattern.trim().trim_end_matches('.').to_ascii_lowercase();
    if pattern != "@" {
        parse_field::<DnsName>("names", &pattern)?;
    }
    let relative = zones.iter().find_map(|zone| {
        let zone = zone.to_string();
        let head = pattern.strip_suffix(zone.trim_end_matches('.'))?;
        if head.is_empty() { Some("@") } else { head.strip_suffix('.') }
    });
    if relative.is_some() && zones.len() > 1 {
        return Err(RequestError::bad_request(format!(
            "`names`: {pattern} is in one of the zones only: add a key for that zone"
        )));
    }
    Ok(relative.map_or_else(|| pattern.clone(), str::to_owned))
}

impl RemoveKeyRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let (name, key) = (parse_field("name", &self.name)?, None);
        Ok(Command::SetTsigKey(SetTsigKey { name, key, reason: self.reason }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_are_made_relative_to_zone() {
        let zones = ["shop.example.".parse().unwrap()].into();
        for (input, expected) in [
            ("_acme-challenge.*", "_acme-challenge.*"),
            ("WWW.shop.example.", "www"),
            ("shop.example", "@"),
            ("*.dyn.shop.example", "*.dyn"),
            ("@", "@"),
            ("myshop.example", "myshop.example"),
        ] {
            assert_eq!(relative_pattern(input, &zones).unwrap(), expected);
        }
        assert!(relative_pattern("a..b", &zones).is_err());
    }
}
