//! Rolls back the table of measured RTTs, or resumes its updates.

use crate::changes::{RequestContext, RequestError, Result};
use gslb_state::Command;
use gslb_state::latency::{ForceLatency, HoldLatency};
use serde::{Deserialize, Serialize};

/// A request to roll back the table of measured RTTs, or to resume its updates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct HoldLatencyRequest {
    /// If true, the previous table is restored and updates are suspended. If false, updates resume.
    pub rolled_back: bool,
    /// The reason for the change, recorded in the audit trail. Required for a rollback.
    #[serde(default)]
    pub reason: String,
    /// Admins only: accept the next table even if it exceeds the memory and CPU budget for large changes. Cannot be
    /// combined with `rolled_back`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

impl HoldLatencyRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let Self { rolled_back: is_held, reason, override_safety } = self;
        if override_safety && is_held {
            return Err(RequestError::bad_request(
                "`override_safety`: a rollback needs no override",
            ));
        }
        if override_safety {
            return Ok(Command::ForceLatency(ForceLatency { reason }));
        }
        if is_held && reason.trim().is_empty() {
            return Err(RequestError::bad_request(
                "`reason` is missing: rolling back the latency table requires a reason",
            ));
        }
        Ok(Command::HoldLatency(HoldLatency { is_held, reason }))
    }
}
