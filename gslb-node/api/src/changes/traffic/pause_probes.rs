//! Pauses the health checks of a region, or resumes them.

use crate::changes::{RequestContext, Result, optional_duration};
use gslb_model::AppId;
use gslb_model::RegionId;
use gslb_state::Command;
use gslb_state::health::PauseProbes;
use serde::{Deserialize, Serialize};

/// A request to pause or resume the health checks of a region.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PauseProbesRequest {
    /// The ID of the region.
    pub region: RegionId,
    /// Limits the pause to the endpoints of this app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
    /// The duration of the pause, such as `1h`, at most 72h. If omitted, the health checks resume.
    #[serde(rename = "for", default, skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// The reason for the change, recorded in the audit trail. Required for a pause.
    #[serde(default)]
    pub reason: String,
}

impl PauseProbesRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let for_ms = optional_duration("for", self.lasts.as_ref())?;
        let Self { region, reason, app, .. } = self;
        Ok(Command::PauseProbes(PauseProbes { region, for_ms, reason, app }))
    }
}
