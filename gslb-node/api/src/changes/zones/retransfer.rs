//! Forces a full transfer of a secondary zone.

use crate::changes::{RequestContext, Result, zone_name};
use gslb_state::Command;
use gslb_state::secondary_zones::Retransfer;
use serde::{Deserialize, Serialize};

/// A request to transfer a secondary zone again, regardless of the primary's serial.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RetransferRequest {
    pub zone: String,
    #[serde(default)]
    pub reason: String,
    /// Admins only: accept the change even if it exceeds the memory and CPU budget for large changes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

impl RetransferRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        Ok(Command::Retransfer(Retransfer { zone: zone_name(&self.zone)?, reason: self.reason }))
    }
}
