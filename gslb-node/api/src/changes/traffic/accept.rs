//! Applies health check results that the mass-failure brake has frozen.

use crate::changes::{RequestContext, Result};
use gslb_model::PoolId;
use gslb_state::Command;
use gslb_state::command::AcceptBrake;
use serde::{Deserialize, Serialize};

/// A request to apply the health check results that the mass-failure brake has frozen for a pool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct AcceptRequest {
    /// The ID of the pool.
    pub pool: PoolId,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl AcceptRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let Self { pool, reason } = self;
        Ok(Command::AcceptBrake(AcceptBrake { pool, reason }))
    }
}
