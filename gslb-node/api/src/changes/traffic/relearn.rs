//! Accepts the present response times and errors of a region as normal.

use crate::changes::{RequestContext, Result};
use gslb_model::{AppId, PoolId, RegionId};
use gslb_state::health::Relearn;
use gslb_state::{Command, Proposal};
use serde::{Deserialize, Serialize};

/// A request to accept the present response times and errors of a region as normal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RelearnRequest {
    /// The ID of the region.
    pub region: RegionId,
    /// Limits the change to this pool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<PoolId>,
    /// Limits the change to the pools of this app. Ignored if `pool` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
    /// Ends the error rate that was accepted earlier, and changes nothing else.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub clear: bool,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
    /// Admins only: apply the change even if it violates a safety rule or exceeds a region's capacity. Requires a
    /// reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

impl RelearnRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Proposal> {
        let Self { region, pool, app, clear, reason, override_safety } = self;
        let override_safety = override_safety.then(|| reason.clone());
        let app = app.filter(|_| pool.is_none());
        let relearn = Relearn { region, pool, app, reason, clear };
        Ok(Proposal { override_safety, ..Command::Relearn(relearn).into() })
    }
}
