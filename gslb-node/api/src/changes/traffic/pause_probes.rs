//! Pauses the health checks of a region, or resumes them.

use crate::changes::{Asked, Result, optional_duration};
use gslb_model::RegionId;
use gslb_state::Command;
use gslb_state::health::PauseProbes;
use serde::{Deserialize, Serialize};

/// The region whose health checks are to rest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PauseProbesRequest {
    /// The region.
    pub region: RegionId,
    /// For how long, as `1h`; at most 72h; none: they are resumed.
    #[serde(rename = "for", default, skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// Why; required for a pause.
    #[serde(default)]
    pub reason: String,
}

impl PauseProbesRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Command> {
        let for_ms = optional_duration("for", self.lasts.as_ref())?;
        let Self { region, reason, .. } = self;
        Ok(Command::PauseProbes(PauseProbes { region, for_ms, reason }))
    }
}
