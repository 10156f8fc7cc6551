//! Applies health check results that the mass-failure brake has frozen.

use crate::changes::{Asked, Result};
use gslb_model::PoolId;
use gslb_state::Command;
use gslb_state::command::AcceptBrake;
use serde::{Deserialize, Serialize};

/// The pool whose health check results are to count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AcceptRequest {
    /// The pool.
    pub pool: PoolId,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

impl AcceptRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Command> {
        let Self { pool, reason } = self;
        Ok(Command::AcceptBrake(AcceptBrake { pool, reason }))
    }
}
