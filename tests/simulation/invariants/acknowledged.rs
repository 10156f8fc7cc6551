//! Checks that no acknowledged write is lost or applied twice, and that the clients' history is linearizable.
//!
//! Every write has a unique name. The audit trail, which is replicated state, shows which writes took effect, at which
//! index and how often. An unacknowledged write may take effect once or not at all.

use super::Invariant;
use crate::lab::{Lab, REGIONS};
use crate::ledger::Outcome;
use gslb_tests::history;
use std::collections::BTreeMap;

pub(super) struct Acknowledged;

impl Invariant for Acknowledged {
    fn name(&self) -> &'static str {
        "acknowledged writes"
    }

    fn finish(&mut self, lab: &Lab) -> Result<(), String> {
        let Some((_, leader)) = lab.leader() else { return Err("there is no leader".to_owned()) };
        let state = leader.state();
        if state.audit.count != state.audit.entries.len() as u64 {
            return Err("the run is too long: the audit trail no longer has all records".to_owned());
        }
        state.audit.verify().map_err(|(number, reason)| format!("record {number}: {reason}"))?;
        let mut found: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
        for entry in &state.audit.entries {
            found.entry(&entry.actor).or_default().push(entry.index);
        }
        for (name, outcome) in lab.ledger.writes() {
            let at = found.get(name.as_str()).cloned().unwrap_or_default();
            let is_consistent = match outcome {
                Outcome::Done(index) => at == [index],
                Outcome::NotApplied => at.is_empty(),
                Outcome::Unknown => at.len() <= 1,
            };
            if !is_consistent {
                return Err(format!(
                    "{name} had the outcome {outcome:?}, but took effect at {at:?}"
                ));
            }
        }
        for (register, history) in lab.ledger.histories() {
            let region = REGIONS[register];
            history::check(&history).map_err(|reason| format!("{region}: {reason}"))?;
        }
        Ok(())
    }
}
