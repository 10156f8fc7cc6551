//! The leader skips a scheduled drill this week.

use super::schedule::ScheduleOutcome;
use crate::audit::truncate_text;
use crate::command::change::{Change, Sender, describe_both};
use crate::{Generation, Reply, State};
use gslb_model::limits::REASON_LEN_MAX;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkipSchedule {
    pub name: String,
    pub due_ms: u64,
    pub reason: String,
}

impl Change for SkipSchedule {
    fn summary(&self, generation: Generation) -> String {
        let Self { name, reason, .. } = self;
        worded!(
            generation,
            "scheduled drill {name} skipped: {reason}",
            "drill of schedule {name} is skipped: {reason}"
        )
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_schedule(&self.name))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let mut reason = self.reason.clone();
        truncate_text(&mut reason, REASON_LEN_MAX);
        state.record_schedule_outcome(&self.name, self.due_ms, ScheduleOutcome::Skipped(reason))?;
        Ok(None)
    }
}
