//! Stops a drill.

use crate::changes::{RequestContext, Result};
use gslb_state::Command;
use gslb_state::drill::StopDrill;
use serde::{Deserialize, Serialize};

/// A request to stop a drill.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct StopRequest {
    /// The ID of the drill.
    pub id: u64,
    /// If true, traffic returns gradually over the drill's ramp. If false, it returns immediately.
    #[serde(default)]
    pub ramp: bool,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl StopRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let Self { id, ramp, reason } = self;
        Ok(Command::StopDrill(StopDrill { id, ramp, reason }))
    }
}
