//! Stops a drill.

use crate::changes::{Asked, Result};
use gslb_state::Command;
use gslb_state::drill::StopDrill;
use serde::{Deserialize, Serialize};

/// The drill that is to end.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StopRequest {
    /// Its number.
    pub id: u64,
    /// Back by the ramp; false: at once.
    #[serde(default)]
    pub ramp: bool,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

impl StopRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Command> {
        let Self { id, ramp, reason } = self;
        Ok(Command::StopDrill(StopDrill { id, ramp, reason }))
    }
}
