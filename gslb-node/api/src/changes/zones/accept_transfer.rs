//! Accepts a held zone transfer.

use crate::changes::{RequestContext, Result, zone_name};
use gslb_state::Command;
use gslb_state::secondary_zones::AcceptTransfer;
use serde::{Deserialize, Serialize};

/// A request to serve the held version of a secondary zone or catalog.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct AcceptTransferRequest {
    pub zone: String,
    /// The held serial that the caller has seen; by default, the first serial that was held. The request is refused if
    /// a later version removes more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serial: Option<u32>,
    #[serde(default)]
    pub reason: String,
}

impl AcceptTransferRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let Self { zone, serial, reason } = self;
        Ok(Command::AcceptTransfer(AcceptTransfer { zone: zone_name(&zone)?, serial, reason }))
    }
}
