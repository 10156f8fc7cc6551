//! Changes the active site of names with manual failback.

use crate::changes::{RequestContext, Result};
use gslb_model::{AppId, DnsName, PoolId, RegionId};
use gslb_state::command::Switchover;
use gslb_state::{Command, Proposal, Resume};
use serde::{Deserialize, Serialize};

/// A request to fail back to a recovered region.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ResumeRequest {
    /// The ID of the region.
    pub region: RegionId,
    /// Limits the failback to this pool, and to those that switch with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<PoolId>,
    /// Limits the failback to the pools of this app. Ignored if `pool` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
    /// Only readmits the region as a standby, without moving clients. Requires the `pool` of a name with `single_site`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub standby: bool,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
    /// Admins only: apply the change even if it violates a safety rule or exceeds a region's capacity. Requires a
    /// reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

impl ResumeRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Proposal> {
        let Self { region, pool, app, standby, reason, override_safety } = self;
        let override_safety = override_safety.then(|| reason.clone());
        let resume = Command::Resume(Resume {
            region,
            app: app.filter(|_| pool.is_none()),
            pool,
            reason,
            as_standby: standby,
        });
        Ok(Proposal { override_safety, ..resume.into() })
    }
}

/// A request to make a region the active site of a name with manual failback, and of the names that switch with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct SwitchoverRequest {
    /// The steered name.
    pub name: DnsName,
    /// The ID of the new active region.
    pub region: RegionId,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
    /// Admins only: apply the change even if it violates a safety rule or exceeds a region's capacity.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

impl SwitchoverRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Proposal> {
        let Self { name, region, reason, override_safety } = self;
        let override_safety = override_safety.then(|| reason.clone());
        Ok(Proposal {
            override_safety,
            ..Command::Switchover(Switchover { name, region, reason }).into()
        })
    }
}
