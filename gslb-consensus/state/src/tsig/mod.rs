//! TSIG keys with which clients sign DNS updates (RFC 8945), and the permissions of each key.

mod seal_tsig_keys;
mod set_tsig_key;

pub use seal_tsig_keys::SealTsigKeys;
pub use set_tsig_key::{NewTsigKey, SetTsigKey};

use gslb_model::DnsName;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

/// The actor name of a DNS update is this prefix followed by the key name. It cannot collide with the name of a user or
/// token, because those names contain no spaces.
pub const KEY_ACTOR: &str = "key ";

/// TSIG keys by the key name that clients send.
pub type TsigKeys = BTreeMap<DnsName, TsigKey>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TsigKey {
    pub algorithm: TsigAlgorithm,
    /// The secret, encrypted with the cluster key.
    pub sealed: Vec<u8>,
    pub may: KeyScope,
    pub by: String,
    pub at_ms: u64,
}

/// The records that a TSIG key may change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyScope {
    pub zones: BTreeSet<DnsName>,
    /// Name patterns relative to the zone, where `*` matches zero or more labels. Empty means all names.
    pub names: BTreeSet<String>,
    /// The permitted record types. Empty means all types.
    pub types: BTreeSet<u16>,
    /// Whether the key may also transfer its zones.
    pub allows_transfer: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TsigAlgorithm {
    #[default]
    HmacSha256,
    HmacSha384,
    HmacSha512,
}

impl TsigAlgorithm {
    const ALL: [Self; 3] = [Self::HmacSha256, Self::HmacSha384, Self::HmacSha512];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::HmacSha256 => "hmac-sha256",
            Self::HmacSha384 => "hmac-sha384",
            Self::HmacSha512 => "hmac-sha512",
        }
    }
}

impl fmt::Display for TsigAlgorithm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for TsigAlgorithm {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim().trim_end_matches('.').to_ascii_lowercase();
        let known = Self::ALL.into_iter().find(|algorithm| algorithm.as_str() == text);
        known.ok_or_else(|| {
            format!("{text} cannot be used: expected hmac-sha256, hmac-sha384 or hmac-sha512")
        })
    }
}

impl KeyScope {
    /// Returns whether the key may change records of this name and type. A type of `None` means all types.
    pub fn permits(&self, zone: &DnsName, name: &DnsName, rtype: Option<u16>) -> bool {
        let inside: Vec<&[u8]> =
            name.labels().take(name.depth().saturating_sub(zone.depth())).collect();
        let fits = |pattern: &String| {
            let labels = pattern.split('.').filter(|label| *label != "@").map(str::as_bytes);
            matches_pattern(&labels.collect::<Vec<_>>(), &inside)
        };
        self.zones.contains(zone)
            && name.is_in(zone)
            && (self.names.is_empty() || self.names.iter().any(fits))
            && (self.types.is_empty() || rtype.is_some_and(|rtype| self.types.contains(&rtype)))
    }
}

/// Matches labels against a pattern. Backtracking to the last `*` is enough, because it can match anything that an
/// earlier `*` could.
fn matches_pattern(pattern: &[&[u8]], labels: &[&[u8]]) -> bool {
    let (mut at, mut label, mut star) = (0, 0, None);
    while let Some(found) = labels.get(label) {
        match (pattern.get(at), star) {
            (Some(&b"*"), _) => {
                star = Some((at, label));
                at += 1;
            }
            (Some(wanted), _) if wanted.eq_ignore_ascii_case(found) => {
                (at, label) = (at + 1, label + 1);
            }
            (_, Some((last, taken))) => {
                star = Some((last, taken + 1));
                (at, label) = (last + 1, taken + 1);
            }
            _ => return false,
        }
    }
    pattern.get(at..).unwrap_or_default().iter().all(|rest| *rest == b"*")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_scope_limits_zones_names_and_types() {
        let set =
            |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect::<BTreeSet<_>>();
        let zones: BTreeSet<DnsName> = ["shop.example.".parse().unwrap()].into();
        for (names, name, fits) in [
            (&["_acme-challenge.*"][..], "_acme-challenge", true),
            (&["_acme-challenge.*"], "_acme-challenge.www", true),
            (&["_acme-challenge.*"], "_ACME-challenge.a.b", true),
            (&["_acme-challenge.*"], "www", false),
            (&["*.dyn", "@"], "a.b.dyn", true),
            (&["*.dyn", "@"], "dyn", true),
            (&["*.dyn", "@"], "dyn2", false),
            (&["*.dyn", "@"], "", true),
            (&["www"], "a.www", false),
            (&["*.a.*.b"], "x.a.b.y.b", true),
            (&["*.a.*.b"], "x.a.b.y", false),
            (&[], "anything", true),
        ] {
            let scope = KeyScope {
                zones: zones.clone(),
                names: set(names),
                types: [16].into(),
                allows_transfer: false,
            };
            let name: DnsName =
                format!("{name}.shop.example.").trim_start_matches('.').parse().unwrap();
            let zone = &"shop.example.".parse().unwrap();
            assert_eq!(scope.permits(zone, &name, Some(16)), fits, "{names:?} {name}");
            assert!(!scope.permits(zone, &name, Some(1)) && !scope.permits(zone, &name, None));
            assert!(!scope.permits(&"example.".parse().unwrap(), &name, Some(16)));
        }
    }
}
