//! Rolls the table of measured round trips back, or resumes its updates.

use crate::changes::{Asked, RequestError, Result};
use gslb_state::Command;
use gslb_state::latency::{ForceLatency, HoldLatency};
use serde::{Deserialize, Serialize};

/// Whether the table of measured round trips stays as it was before the last one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HoldLatencyRequest {
    /// True: the table before comes back, and no new one is taken; false: new ones are taken again.
    pub rolled_back: bool,
    /// Why; required to roll back.
    #[serde(default)]
    pub reason: String,
    /// Admins only, without `rolled_back`: accept the next table even if it exceeds the budget for large changes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

impl HoldLatencyRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Command> {
        let Self { rolled_back: is_held, reason, override_safety } = self;
        if override_safety && is_held {
            return Err(RequestError::bad("`override_safety`: a rollback needs no override"));
        }
        if override_safety {
            return Ok(Command::ForceLatency(ForceLatency { reason }));
        }
        if is_held && reason.trim().is_empty() {
            return Err(RequestError::bad("`reason` is missing: why are round trips rolled back?"));
        }
        Ok(Command::HoldLatency(HoldLatency { is_held, reason }))
    }
}
