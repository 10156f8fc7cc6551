//! Enables or disables autopilot, which replaces a dead voter with a learner.

use crate::changes::{RequestContext, Result, optional_duration};
use gslb_state::Command;
use gslb_state::command::SetAutopilot;
use serde::{Deserialize, Serialize};

/// A request to configure autopilot, which replaces dead voters with learners.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct AutopilotRequest {
    /// Whether autopilot is enabled.
    pub on: bool,
    /// How long a voter must be unreachable before it is considered dead, such as `5m`. If omitted, the current setting
    /// is kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dead_after: Option<String>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl AutopilotRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let dead_ms = optional_duration("dead_after", self.dead_after.as_ref())?;
        Ok(Command::SetAutopilot(SetAutopilot { on: self.on, dead_ms, reason: self.reason }))
    }
}
