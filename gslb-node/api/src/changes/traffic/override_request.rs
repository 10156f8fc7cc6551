//! Drains a region, endpoint or address, or forces its state.

use crate::changes::app_without_pool;
use crate::changes::{RequestContext, RequestError, Result, duration, parse_expect};
use gslb_model::{AppId, PoolId, RegionId};
use gslb_state::command::{AddressAction, OverrideAddresses, OverrideApp, SetOverride};
use gslb_state::settings::SettingTarget;
use gslb_state::{AddressRange, Command, OverrideKind, OverrideTarget, Proposal, State};
use serde::{Deserialize, Serialize};

/// A request to drain a region, endpoint or address, or to force its health state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct OverrideRequest {
    /// The ID of a region or endpoint, or an IP address or prefix. An address or prefix stands for every endpoint that
    /// has it. An ID takes precedence over an address with the same text.
    pub target: String,
    /// If the target is a region, address or prefix, limits the override to this pool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<PoolId>,
    /// Limits the override to the pools of this app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
    /// The kind of override.
    pub kind: OverrideWord,
    /// The reason for the change, recorded in the audit trail. Required.
    pub reason: String,
    /// The duration of the override, such as `30m`, at most 72h.
    #[serde(rename = "for", default, skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// Keeps the override until it is cleared. Set either this field or `for`.
    #[serde(default)]
    pub permanent: bool,
    /// If set, the request is refused unless the target's newest override was set at this revision. The value `none`
    /// requires that the target has no override.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
    /// Admins only: apply the change even if a drill or safety rule forbids it. Requires a reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
    /// If the node has no quorum, serves the change on the reachable nodes and commits it later. Requires a reason,
    /// and `for` of at most 24h.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub emergency: bool,
}

/// The kind of an override.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum OverrideWord {
    /// The target is treated as up, regardless of probe results.
    ForceUp,
    /// The target is treated as down, regardless of probe results.
    ForceDown,
    /// The target receives no new clients.
    Drain,
}

impl From<OverrideWord> for OverrideKind {
    fn from(kind: OverrideWord) -> Self {
        match kind {
            OverrideWord::ForceUp => Self::ForceUp,
            OverrideWord::ForceDown => Self::ForceDown,
            OverrideWord::Drain => Self::Drain,
        }
    }
}

impl From<OverrideKind> for OverrideWord {
    fn from(kind: OverrideKind) -> Self {
        match kind {
            OverrideKind::ForceUp => Self::ForceUp,
            OverrideKind::ForceDown => Self::ForceDown,
            OverrideKind::Drain => Self::Drain,
        }
    }
}

impl OverrideRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Proposal> {
        let for_ms = match (&self.lasts, self.permanent) {
            (Some(text), false) => Some(duration("for", text)?),
            (None, true) => None,
            _ => {
                let message = "an override needs a duration: set `for` (such as 30m, at most 72h) or `permanent`";
                return Err(RequestError::bad_request(message));
            }
        };
        let target = find_target(context.state, &self.target, self.pool, self.app)?;
        let expect = parse_expect(self.expect.as_ref())?;
        let override_safety = self.override_safety.then(|| self.reason.clone());
        let (kind, reason) = (self.kind.into(), self.reason);
        let command = match target {
            FoundTarget::One(target) => {
                Command::SetOverride(SetOverride { target, kind, reason, for_ms })
            }
            FoundTarget::App(app, region) => {
                Command::OverrideApp(OverrideApp { app, region, kind: Some(kind), for_ms, reason })
            }
            FoundTarget::Addresses(range, pool, app) => {
                let action = AddressAction::Set { kind, for_ms };
                Command::OverrideAddresses(OverrideAddresses { range, pool, action, reason, app })
            }
        };
        Ok(Proposal { expect, override_safety, ..Proposal::from(command) })
    }
}

pub(super) enum FoundTarget {
    One(OverrideTarget),
    /// The endpoints within an address range, in one pool, one app or all pools.
    Addresses(AddressRange, Option<PoolId>, Option<AppId>),
    /// One region in all pools of an app.
    App(AppId, RegionId),
}

/// Finds the region or endpoint with the given ID, or else parses an address or prefix. `pool` narrows a region or an
/// address range to one pool, and `app` narrows them to the pools of an app.
pub(super) fn find_target(
    state: &State,
    input: &str,
    pool: Option<PoolId>,
    app: Option<AppId>,
) -> Result<FoundTarget> {
    // IDs are lower-case, but user input may have any case.
    let id = input.trim().to_ascii_lowercase();
    if let Some(app) = app_without_pool(app, pool.as_ref())? {
        return match find_target(state, input, pool, None)? {
            FoundTarget::One(OverrideTarget::Region(region)) => Ok(FoundTarget::App(app, region)),
            FoundTarget::Addresses(range, ..) => Ok(FoundTarget::Addresses(range, None, Some(app))),
            FoundTarget::One(own)
                if SettingTarget::Endpoints(own.clone()).concerns(&app, state) =>
            {
                Ok(FoundTarget::One(own))
            }
            _ => Err(RequestError::bad_request(format!(
                "endpoint {id} does not belong to app {app}"
            ))),
        };
    }
    match (state.override_target(&id), pool) {
        (Some(target), None) => Ok(FoundTarget::One(target)),
        (Some(OverrideTarget::Region(region)), Some(pool)) => {
            Ok(FoundTarget::One(OverrideTarget::Pool(pool, region)))
        }
        (Some(_), Some(_)) => {
            let message = format!("{id} is an endpoint; `pool` can only be used with a region");
            Err(RequestError::bad_request(message))
        }
        (None, pool) => match id.parse::<AddressRange>() {
            Ok(range) => Ok(FoundTarget::Addresses(range, pool, None)),
            Err(error) => Err(RequestError::not_found(unknown_target_message(state, &id, &error))),
        },
    }
}

/// Returns the error message for an ID that is neither a region nor an endpoint. `address_error` is the reason why
/// the ID is not an address or prefix either.
fn unknown_target_message(state: &State, id: &str, address_error: &str) -> String {
    if state.config.pools.contains_key(id) {
        return format!("{id} is a pool: name a region and add --pool {id}");
    }
    if state.nodes.values().any(|node| node.name == id) {
        return format!("{id} is a node, not a region or endpoint: see gslbctl node drain --help");
    }
    if state.config.pools.values().flat_map(|pool| &pool.disabled).any(|it| it.id.as_str() == id) {
        return format!(
            "{id} is never served, because the traffic file has `enabled = false` for it"
        );
    }
    if AddressRange::resembles(id) {
        return format!(
            "there is no region or endpoint {id}, and it is not an address or prefix: {address_error}"
        );
    }
    format!("there is no region or endpoint {id}: see gslbctl health")
}
