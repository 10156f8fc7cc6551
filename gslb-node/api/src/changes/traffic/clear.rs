//! Ends a drain or a forced state.

use super::override_request::{FoundTarget, find_target};
use crate::changes::{RequestContext, Result, parse_expect};
use gslb_model::{AppId, PoolId};
use gslb_state::command::{AddressAction, ClearOverride, OverrideAddresses, OverrideApp};
use gslb_state::{Command, Proposal};
use serde::{Deserialize, Serialize};

/// A request to clear an override.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ClearRequest {
    /// The ID of a region or endpoint, or an IP address or prefix. An address or prefix stands for every endpoint that
    /// has it. An ID takes precedence over an address with the same text.
    pub target: String,
    /// If the target is a region, address or prefix, clears the override that applies to this pool only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<PoolId>,
    /// Clears only the overrides in the pools of this app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
    /// If set, ends only the override that was set at this revision. The request is refused if the target has only
    /// others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
    /// Admins only: apply the change even if a drill or safety rule forbids it. Requires a reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
    /// If the node has no quorum, serves the change on the reachable nodes and commits it later. Requires a reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub emergency: bool,
}

impl ClearRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Proposal> {
        let target = find_target(context.state, &self.target, self.pool, self.app)?;
        let expect = parse_expect(self.expect.as_ref())?;
        let override_safety = self.override_safety.then(|| self.reason.clone());
        let reason = self.reason;
        let command = match target {
            FoundTarget::One(target) => Command::ClearOverride(ClearOverride { target, reason }),
            FoundTarget::App(app, region) => {
                Command::OverrideApp(OverrideApp { app, region, kind: None, for_ms: None, reason })
            }
            FoundTarget::Addresses(range, pool, app) => {
                let action = AddressAction::Clear;
                Command::OverrideAddresses(OverrideAddresses { range, pool, action, reason, app })
            }
        };
        Ok(Proposal { expect, override_safety, ..Proposal::from(command) })
    }
}
