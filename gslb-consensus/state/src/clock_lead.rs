//! Records how far cluster time is ahead of the voters' clocks, after those clocks have been set back.
//!
//! Durations are measured in cluster time, which never decreases. Rules that name a date or a weekday follow the
//! clocks.

use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteClockLead {
    pub lead_ms: u64,
}

impl Change for NoteClockLead {
    fn summary(&self, _: Generation) -> String {
        "the lead of cluster time".to_owned()
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        state.clock_lead_ms = self.lead_ms;
        // A weekly drill that was handled at a wrong, later date would suppress all drills until that date.
        let now_ms = state.calendar_ms(state.time_ms);
        if state.drills.schedules.values().any(|schedule| schedule.done_ms > now_ms + WEEK_MS) {
            for schedule in Arc::make_mut(&mut state.drills).schedules.values_mut() {
                schedule.done_ms = schedule.done_ms.min(now_ms);
            }
        }
        Ok(None)
    }
}

const WEEK_MS: u64 = 7 * 86_400_000;

impl State {
    /// Converts a current cluster time to the time of the voters' clocks.
    pub fn calendar_ms(&self, cluster_ms: u64) -> u64 {
        cluster_ms.saturating_sub(self.clock_lead_ms)
    }
}
