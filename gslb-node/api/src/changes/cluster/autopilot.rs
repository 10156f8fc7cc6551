//! Switches autopilot on or off: a learner replaces a dead voter.

use crate::changes::{Asked, Result, optional_duration};
use gslb_state::Command;
use gslb_state::command::SetAutopilot;
use serde::{Deserialize, Serialize};

/// Whether learners replace dead voters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AutopilotRequest {
    /// Whether it is on.
    pub on: bool,
    /// How long a voter must be silent before it is taken for dead, as `5m`; none: as it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dead_after: Option<String>,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

impl AutopilotRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Command> {
        let dead_ms = optional_duration("dead_after", self.dead_after.as_ref())?;
        Ok(Command::SetAutopilot(SetAutopilot { on: self.on, dead_ms, reason: self.reason }))
    }
}
