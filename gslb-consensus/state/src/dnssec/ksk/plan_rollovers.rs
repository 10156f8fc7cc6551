//! Sets the interval of automatic KSK rollovers for a zone.

use crate::command::change::{Change, Sender, describe_both};
use crate::{Command, Generation, Reply, State};
use gslb_model::DnsName;
use gslb_model::document::units::format_ms;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanRollovers {
    pub zone: DnsName,
    /// Rollover interval, in ms. `None` if the key is rolled over only on request.
    pub every_ms: Option<u64>,
    pub reason: String,
}

impl Change for PlanRollovers {
    fn summary(&self, _: Generation) -> String {
        format!("dnssec roll {} --every {}", self.zone, self.every_ms.map_or("0".into(), format_ms))
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| match self.every_ms_in(state) {
            Some(every_ms) => format!("key replaced every {}", format_ms(every_ms)),
            None => "key replaced by hand".to_owned(),
        })
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let from_ms = state.time_ms;
        let Some(signed) = state.signed_zone_mut(&self.zone) else {
            refuse!(NotFound, "{} is not signed", self.zone);
        };
        check_interval(self.every_ms)?;
        signed.key_plan = self.every_ms.map(|every_ms| KeyPlan { every_ms, from_ms });
        Ok(None)
    }
}

impl PlanRollovers {
    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let every_ms = self.every_ms_in(before);
        Some(Command::PlanRollovers(Self { every_ms, ..self.clone() }))
    }

    fn every_ms_in(&self, state: &State) -> Option<u64> {
        state.dnssec.get(&self.zone)?.key_plan.map(|plan| plan.every_ms)
    }
}

/// Minimum interval between rollovers: one day.
const INTERVAL_MS_MIN: u64 = 86_400_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyPlan {
    pub every_ms: u64,
    /// Start of the interval, in ms of cluster time: when the schedule was set or the last rollover began.
    pub from_ms: u64,
}

impl KeyPlan {
    pub fn due_ms(&self) -> u64 {
        self.from_ms.saturating_add(self.every_ms)
    }
}

/// Refuses a rollover interval that is too short for caches to keep up.
pub(in crate::dnssec) fn check_interval(every_ms: Option<u64>) -> Result<(), Reply> {
    if every_ms.is_some_and(|every| every < INTERVAL_MS_MIN) {
        refuse!(Invalid, "a key stays for a day at least");
    }
    Ok(())
}
