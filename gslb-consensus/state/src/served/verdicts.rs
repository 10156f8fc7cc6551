//! Converts between local changes and plain verdicts (`true` for up), which version 1 of `failovers` holds.

use super::LocalChanges;
use crate::addresses::Exclusion;
use crate::{Health, State, Subject};
use std::collections::BTreeMap;

impl LocalChanges {
    /// Returns the endpoints and addresses that the node removes from the answers of `base`, or returns to them.
    pub fn verdicts(&self, base: &State) -> BTreeMap<Subject, bool> {
        let mut verdicts = BTreeMap::new();
        for (id, health) in self.own_health() {
            if let Some(health) = health
                && health.up != base.health.is_up(id)
            {
                verdicts.insert(Subject::from(id), health.up);
            }
        }

        // An endpoint whose expired drain is ignored returns to the answers.
        for id in self.rescued.keys() {
            verdicts.insert(Subject::from(id), true);
        }

        for (id, exclusions) in &self.excluded_addresses {
            for (address, cause) in exclusions.iter().flatten() {
                let subject = Subject::at(id, *address);
                if *cause == Exclusion::Down && !base.is_committed_down(&subject) {
                    verdicts.insert(subject, false);
                }
            }
        }
        verdicts
    }

    /// Converts verdicts to changes. Those that 0.6 stored have not passed the mass-failure brake, so a failure that
    /// the brake holds back changes nothing.
    pub fn from_verdicts(
        base: &State,
        verdicts: impl IntoIterator<Item = (Subject, bool)>,
    ) -> Self {
        let mut changes = Self::default();
        for (Subject { endpoint, address }, up) in verdicts {
            if let Some(address) = address {
                if !up {
                    // An entry replaces all exclusions of the endpoint, so it starts with the committed ones.
                    let committed = base.excluded_addresses.get(&endpoint).cloned();
                    let exclusions =
                        changes.excluded_addresses.entry(endpoint).or_insert(committed);
                    exclusions.get_or_insert_default().insert(address, Exclusion::Down);
                }
            } else if base.health.is_up(&endpoint) != up && !base.held.contains_key(&endpoint) {
                changes.health.insert(endpoint, Some(Health::new(up, base.time_ms).into()));
            }
        }
        changes
    }
}
