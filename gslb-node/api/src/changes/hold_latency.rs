//! Rolls the table of measured round trips back, or resumes its updates.

use super::{Asked, RequestError, Result};
use gslb_state::Command;
use gslb_state::latency::HoldLatency;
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
}

impl HoldLatencyRequest {
    pub(super) fn command(self, _: &Asked<'_>) -> Result<Command> {
        let Self { rolled_back: is_held, reason } = self;
        if is_held && reason.trim().is_empty() {
            return Err(RequestError::bad("`reason` is missing: why are round trips rolled back?"));
        }
        Ok(Command::HoldLatency(HoldLatency { is_held, reason }))
    }
}
