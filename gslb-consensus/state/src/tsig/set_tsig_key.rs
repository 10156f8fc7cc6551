//! Adds a key for DNS updates, changes it, or removes it.

use super::{KeyScope, TsigAlgorithm, TsigKey};
use crate::command::change::{Change, Sender, describe_both, or_none};
use crate::{Command, Generation, Reply, State};
use gslb_model::DnsName;
use gslb_model::limits::{SCOPE_MAX, SEALED_LEN_MAX, TOKENS_MAX};
use gslb_model::zone::type_mnemonic;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetTsigKey {
    pub name: DnsName,
    /// The new key. `None` removes the key.
    pub key: Option<NewTsigKey>,
    pub reason: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewTsigKey {
    pub algorithm: TsigAlgorithm,
    /// The secret, encrypted with the cluster key.
    pub sealed: Vec<u8>,
    pub may: KeyScope,
}

impl Change for SetTsigKey {
    fn summary(&self, _: Generation) -> String {
        let action = if self.key.is_some() { "key" } else { "remove key" };
        format!("{action} {}", self.name)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| {
            or_none(
                state
                    .tsig_keys
                    .get(&self.name)
                    .map(|key| format!("{} for {}", key.algorithm, key.may)),
            )
        })
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        let name = &self.name;
        let Some(NewTsigKey { algorithm, sealed, may }) = self.key.clone() else {
            if Arc::make_mut(&mut state.tsig_keys).remove(name).is_none() {
                refuse!(NotFound, "there is no key {name}");
            }
            return Ok(None);
        };
        if sealed.is_empty() || sealed.len() > SEALED_LEN_MAX {
            refuse!(Invalid, "a key needs a secret");
        }
        if may.zones.len() + may.names.len() + may.types.len() > SCOPE_MAX {
            refuse!(Limit, "a key is limited to at most {SCOPE_MAX} zones, names and types");
        }
        if !state.tsig_keys.contains_key(name) && state.tsig_keys.len() >= TOKENS_MAX {
            refuse!(Limit, "there can be at most {TOKENS_MAX} keys");
        }
        let (by, at_ms) = (by.name.to_owned(), state.time_ms);
        let key = TsigKey { algorithm, sealed, may, by, at_ms };
        Arc::make_mut(&mut state.tsig_keys).insert(name.clone(), key);
        Ok(None)
    }
}

impl SetTsigKey {
    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let key = before.tsig_keys.get(&self.name).cloned();
        let key =
            key.map(|TsigKey { algorithm, sealed, may, .. }| NewTsigKey { algorithm, sealed, may });
        Some(Command::SetTsigKey(Self { name: self.name.clone(), key, reason: String::new() }))
    }
}

/// Formats a readable summary, such as `TXT records of _acme-challenge.* in shop.example.`
impl std::fmt::Display for KeyScope {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.zones.is_empty() {
            return f.write_str("transfers only");
        }
        let list = |items: Vec<String>| items.join(", ");
        let types = list(self.types.iter().map(|rtype| type_mnemonic(*rtype)).collect());
        let zones = list(self.zones.iter().map(ToString::to_string).collect());
        let types = if types.is_empty() { "all".to_owned() } else { types };
        write!(f, "{types} records")?;
        if !self.names.is_empty() {
            write!(f, " of {}", list(self.names.iter().cloned().collect()))?;
        }
        write!(f, " in {zones}")?;
        if self.allows_transfer { f.write_str(", with transfers") } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RefusalCode;
    use crate::bench::Bench;
    use crate::tsig::SealTsigKeys;

    #[test]
    fn tsig_keys_are_set_resealed_and_removed() {
        let mut bench = Bench::empty(Generation::NEWEST);
        let set = |secret: Option<&[u8]>| {
            let may = KeyScope {
                zones: ["a.example.".parse().unwrap()].into(),
                names: ["_acme-challenge.*".to_owned()].into(),
                types: [16].into(),
                allows_transfer: true,
            };
            let key = secret.map(|secret| NewTsigKey {
                algorithm: TsigAlgorithm::HmacSha256,
                sealed: secret.into(),
                may,
            });
            SetTsigKey { name: "acme.".parse().unwrap(), key, reason: "x".to_owned() }
        };
        bench.refused_because(
            Command::SetTsigKey(set(None)),
            RefusalCode::NotFound,
            "no key acme.",
        );
        bench.refused(Command::SetTsigKey(set(Some(b""))));
        bench.done(Command::SetTsigKey(set(Some(b"one"))));
        let expected =
            "hmac-sha256 for TXT records of _acme-challenge.* in a.example., with transfers";
        assert_eq!(bench.last_audit_entry().after, expected);
        let back = SetTsigKey { reason: String::new(), ..set(Some(b"one")) };
        assert_eq!(set(None).inverse(&bench.state), Some(Command::SetTsigKey(back)));
        let removed = set(Some(b"one")).inverse(&State::default()).unwrap();
        bench.done(removed);
        assert!(bench.state.tsig_keys.is_empty());
        bench.done(Command::SetTsigKey(set(Some(b"one"))));
        let sealed = |bench: &Bench| bench.state.tsig_keys.values().next().unwrap().sealed.clone();
        assert_eq!(sealed(&bench), b"one");
        let seal = |name: &str| {
            let sealed = [(name.parse().unwrap(), b"two".to_vec())].into();
            Command::SealTsigKeys(SealTsigKeys {
                sealed,
                reason: String::new(),
                services: [].into(),
            })
        };
        bench.refused_because(seal("other."), RefusalCode::Conflict, "meanwhile");
        bench.done(seal("acme."));
        assert_eq!(sealed(&bench), b"two");
        assert_eq!(State::decode(&bench.state.encode()).unwrap(), bench.state);
    }
}
