//! Stops a drill early.

use super::record::End;
use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::{Generation, Reply, State};
use gslb_model::limits::REASON_LEN_MAX;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StopDrill {
    pub id: u64,
    /// Whether to ramp traffic back up instead of restoring it immediately.
    pub ramp: bool,
    pub reason: String,
}

impl Change for StopDrill {
    fn summary(&self, _: Generation) -> String {
        format!("drill stop {}", self.id)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_drill(self.id))
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        if self.reason.len() > REASON_LEN_MAX {
            refuse!(Invalid, "a reason is at most {REASON_LEN_MAX} bytes");
        }
        let end_reason = match self.reason.trim() {
            "" => format!("by {}", by.name),
            reason => format!("by {}: {reason}", by.name),
        };
        if state.site_drills.running.as_ref().is_some_and(|drill| drill.id == self.id) {
            state.end_site_drill(End::Stopped, end_reason);
            return Ok(None);
        }
        state.running_drill(self.id)?;
        let (now, at) = (state.time_ms, state.revision());
        state.change_drills(|drill| {
            if drill.id == self.id {
                if self.ramp && drill.keep < super::plan::FULL_SHARE {
                    drill.turn_back(end_reason.clone(), now);
                } else {
                    drill.end(End::Stopped, end_reason.clone(), now, at);
                }
            }
        });
        Ok(None)
    }
}

impl StopDrill {
    pub(crate) fn scope(&self, state: &State) -> Scope {
        // If the drill is not running, the scope is empty and `apply` refuses the command.
        let drill = state.drills.running.get(&self.id);
        Scope::Regions(drill.map(|drill| drill.region.clone()).into_iter().collect())
    }
}
