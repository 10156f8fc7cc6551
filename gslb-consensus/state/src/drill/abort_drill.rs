//! The leader aborts a drill for a reason that is not visible in the replicated state.

use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AbortDrill {
    pub id: u64,
    /// Number of steps that the drill had taken when the leader evaluated it. The abort is refused if the drill has
    /// advanced since.
    pub taken: u32,
    pub reason: String,
}

impl Change for AbortDrill {
    fn summary(&self, _: Generation) -> String {
        format!("drill {} aborted: {}", self.id, self.reason)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let drill = state.running_drill(self.id)?;
        if drill.taken.len() != self.taken as usize {
            refuse!(Conflict, "drill {} has gone on since", self.id);
        }
        state.end_drill(self.id, &self.reason);
        Ok(None)
    }
}
