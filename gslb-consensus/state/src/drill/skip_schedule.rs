//! The leader skips a scheduled drill this week.

use super::schedule::Came;
use crate::audit::cut;
use crate::command::change::{Change, Sender, both};
use crate::{Generation, Reply, State};
use gslb_model::limits::REASON_LEN_MAX;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkipSchedule {
    pub name: String,
    pub due_ms: u64,
    pub why: String,
}

impl Change for SkipSchedule {
    fn summary(&self, generation: Generation) -> String {
        let Self { name, why, .. } = self;
        worded!(
            generation,
            "scheduled drill {name} skipped: {why}",
            "drill of schedule {name} is skipped: {why}"
        )
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        both(before, after, |state| state.schedule_told(&self.name))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let mut why = self.why.clone();
        cut(&mut why, REASON_LEN_MAX);
        state.settle_schedule(&self.name, self.due_ms, Came::Skipped(why))?;
        Ok(None)
    }
}
