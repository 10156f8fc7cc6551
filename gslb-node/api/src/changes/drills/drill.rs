//! Starts a drill.

use crate::changes::{Asked, Result, duration, optional, optional_duration};
use gslb_model::{PoolId, RegionId};
use gslb_state::drill::StartDrill;
use gslb_state::{Command, Proposal};
use serde::{Deserialize, Serialize};

/// The region that is to be taken out for a time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DrillRequest {
    /// The region that is taken out.
    pub region: RegionId,
    /// Of this pool only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<PoolId>,
    /// How long it lasts with both ramps, as `30m`; 1s to 72h.
    #[serde(rename = "for")]
    pub lasts: String,
    /// How long going down takes, and coming back as well, as `5m`; none: at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ramp: Option<String>,
    /// When to give up, as `share(us-east)>60% or healthy(iad)<50%`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub abort_if: Option<String>,
    /// Why; required.
    pub reason: String,
    /// Whatever the safety rules say; for admins.
    #[serde(default)]
    pub override_safety: bool,
}

impl DrillRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Proposal> {
        let start = Command::StartDrill(self.start()?);
        let override_safety = self.override_safety.then_some(self.reason);
        Ok(Proposal { override_safety, ..start.into() })
    }

    pub fn start(&self) -> Result<StartDrill> {
        Ok(StartDrill {
            for_ms: duration("for", &self.lasts)?,
            ramp_ms: optional_duration("ramp", self.ramp.as_ref())?.unwrap_or(0),
            abort_if: optional("abort_if", self.abort_if.as_ref())?,
            region: self.region.clone(),
            pool: self.pool.clone(),
            reason: self.reason.clone(),
            due: None,
        })
    }
}
