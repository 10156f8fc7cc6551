//! Starts a drill.

use crate::changes::app_without_pool;
use crate::changes::{RequestContext, Result, duration, optional_duration, parse_optional};
use gslb_model::AppId;
use gslb_model::{PoolId, RegionId};
use gslb_state::drill::StartDrill;
use gslb_state::{Command, Proposal};
use serde::{Deserialize, Serialize};

/// A request to start a drill, which takes a region out of service for a limited time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct DrillRequest {
    /// The region to take out of service.
    pub region: RegionId,
    /// Limits the drill to this pool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<PoolId>,
    /// Limits the drill to the pools of this app, instead of `pool`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
    /// The duration of the drill including both ramps, such as `30m`. It must be between 1s and 72h.
    #[serde(rename = "for")]
    pub lasts: String,
    /// The duration of the ramp-down and of the ramp-up, such as `5m`. If omitted, traffic moves immediately.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ramp: Option<String>,
    /// The condition that aborts the drill, such as `share(us-east)>60% or healthy(iad)<50%`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub abort_if: Option<String>,
    /// The reason for the change, recorded in the audit trail. Required.
    pub reason: String,
    /// Admins only: start the drill even if a safety rule forbids it.
    #[serde(default)]
    pub override_safety: bool,
}

impl DrillRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Proposal> {
        let start = Command::StartDrill(self.to_start_drill()?);
        let override_safety = self.override_safety.then_some(self.reason);
        Ok(Proposal { override_safety, ..start.into() })
    }

    pub fn to_start_drill(&self) -> Result<StartDrill> {
        Ok(StartDrill {
            for_ms: duration("for", &self.lasts)?,
            ramp_ms: optional_duration("ramp", self.ramp.as_ref())?.unwrap_or(0),
            abort_if: parse_optional("abort_if", self.abort_if.as_ref())?,
            region: self.region.clone(),
            pool: self.pool.clone(),
            reason: self.reason.clone(),
            due: None,
            app: app_without_pool(self.app.clone(), self.pool.as_ref())?,
        })
    }
}
