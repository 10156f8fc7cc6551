//! Adds a secondary server, changes it, or removes it.

use super::Secondary;
use crate::command::change::{Change, Sender, describe_both, or_none};
use crate::{Command, Generation, Reply, State};
use gslb_model::limits::{ID_LEN_MAX, SCOPE_MAX, SECONDARIES_MAX, ZONES_MAX};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetSecondary {
    pub name: String,
    /// The new settings. `None` removes the secondary.
    pub secondary: Option<Secondary>,
    pub reason: String,
}

impl Change for SetSecondary {
    fn summary(&self, _: Generation) -> String {
        let action = if self.secondary.is_some() { "secondary" } else { "remove secondary" };
        format!("{action} {}", self.name)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| {
            or_none(state.secondaries.get(&self.name).map(ToString::to_string))
        })
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let name = &self.name;
        let Some(secondary) = &self.secondary else {
            if Arc::make_mut(&mut state.secondaries).remove(name).is_none() {
                refuse!(NotFound, "there is no secondary {name}");
            }
            return Ok(None);
        };
        let is_plain = |letter: u8| letter.is_ascii_alphanumeric() || b"-_.".contains(&letter);
        if !(1..=ID_LEN_MAX).contains(&name.len()) || !name.bytes().all(is_plain) {
            refuse!(Invalid, "a name has 1 to {ID_LEN_MAX} letters, digits, dots, - and _");
        }
        if secondary.key.is_none() && secondary.from.is_empty() {
            refuse!(Invalid, "a secondary needs a key, the addresses that it asks from, or both");
        }
        if let Some(key) = secondary.key.as_ref().filter(|key| !state.tsig_keys.contains_key(*key))
        {
            refuse!(NotFound, "there is no key {key}: add it first (gslbctl key add)");
        }
        if secondary.from.len() + secondary.notify.len() > SCOPE_MAX
            || secondary.zones.len() > ZONES_MAX
        {
            refuse!(Limit, "a secondary has at most {SCOPE_MAX} addresses and {ZONES_MAX} zones");
        }
        if !state.secondaries.contains_key(name) && state.secondaries.len() >= SECONDARIES_MAX {
            refuse!(Limit, "there can be at most {SECONDARIES_MAX} secondaries");
        }
        Arc::make_mut(&mut state.secondaries).insert(name.clone(), secondary.clone());
        Ok(None)
    }
}

impl SetSecondary {
    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let (name, secondary) = (self.name.clone(), before.secondaries.get(&self.name).cloned());
        Some(Command::SetSecondary(Self { name, secondary, reason: String::new() }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RefusalCode;
    use crate::bench::Bench;
    use crate::command::SetGeneration;
    use crate::secondaries::Client;

    fn set(secondary: Option<Secondary>) -> SetSecondary {
        SetSecondary { name: "ns2".to_owned(), secondary, reason: String::new() }
    }

    #[test]
    fn finished_upgrade_lets_secondaries_follow_health_if_they_can() {
        let notified = Secondary {
            from: vec!["192.0.2.0/24".parse().unwrap()],
            notify: vec!["192.0.2.7:53".parse().unwrap()],
            steered: Some(Client::Unknown),
            ..Secondary::default()
        };
        for (secondary, follows) in [
            (notified.clone(), true),
            (Secondary { notify: Vec::new(), ..notified.clone() }, false),
            (Secondary { steered: None, ..notified }, false),
        ] {
            let mut bench = Bench::empty(Generation::FLOOR);
            let add = Command::SetSecondary(set(Some(secondary.clone())));
            bench.done(add.clone());
            assert_eq!(bench.state.secondaries["ns2"], secondary);

            bench.done(Command::SetGeneration(SetGeneration { to: Generation::NEWEST }));
            assert_eq!(bench.state.secondaries["ns2"].follows_health, follows, "{secondary}");
            bench.done(add);
            assert_eq!(bench.state.secondaries["ns2"], secondary, "an operator can opt out");
        }
    }

    #[test]
    fn secondary_matches_key_or_address_and_is_undoable() {
        let mut bench = Bench::empty(Generation::NEWEST);
        let mut refused = |secondary, code, reason| {
            bench.refused_because(Command::SetSecondary(set(secondary)), code, reason);
        };
        let key = "ns2.".parse().ok();
        refused(None, RefusalCode::NotFound, "no secondary ns2");
        refused(Some(Secondary::default()), RefusalCode::Invalid, "needs a key");
        let by_key = Secondary { key: key.clone(), ..Secondary::default() };
        refused(Some(by_key), RefusalCode::NotFound, "no key ns2.");
        let from = vec!["192.0.2.0/24".parse().unwrap()];
        let steered = Some(Client::In("DE".parse().unwrap()));
        let by_address = Secondary { from, steered, ..Secondary::default() };
        let add = set(Some(by_address.clone()));
        let undo = add.inverse(&bench.state).unwrap();
        bench.done(Command::SetSecondary(add));
        let expected = "all zones, from 192.0.2.0/24, steered names as for a client in DE";
        assert_eq!(bench.last_audit_entry().after, expected);
        assert_eq!(State::decode(&bench.state.encode()).unwrap(), bench.state);
        bench.done(undo);
        assert!(bench.state.secondaries.is_empty());

        let (inside, outside) = ([192, 0, 2, 7].into(), [192, 0, 3, 7].into());
        assert!(
            by_address.matches_request(None, inside)
                && !by_address.matches_request(key.as_ref(), outside)
        );
        let by_both = Secondary { key: key.clone(), ..by_address };
        assert!(by_both.matches_request(key.as_ref(), inside));
        assert!(
            !by_both.matches_request(None, inside)
                && !by_both.matches_request(key.as_ref(), outside)
        );
    }
}
