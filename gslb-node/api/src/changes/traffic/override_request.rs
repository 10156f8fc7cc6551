//! Drains a region or endpoint, or forces its state.

use crate::changes::{Asked, RequestError, Result, duration, last_change};
use gslb_model::PoolId;
use gslb_state::command::SetOverride;
use gslb_state::{Command, OverrideKind, OverrideTarget, Proposal, State};
use serde::{Deserialize, Serialize};

/// What a region or endpoint is to count as, and for how long.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OverrideRequest {
    /// A region's or an endpoint's id.
    pub target: String,
    /// For this pool only, if the target is a region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<PoolId>,
    /// What is said.
    pub kind: OverrideWord,
    /// Why; required.
    pub reason: String,
    /// For how long, as `30m`; at most 72h.
    #[serde(rename = "for", default, skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// Until it is cleared; instead of `for`.
    #[serde(default)]
    pub permanent: bool,
    /// Refused unless the target's override was set at this revision; `none`: unless none is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
    /// Whatever drills and safety rules say; for admins, and with a reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

/// What an override says, as the API writes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OverrideWord {
    /// Counts as up whatever probes say.
    ForceUp,
    /// Counts as down whatever probes say.
    ForceDown,
    /// Is given to nobody new.
    Drain,
}

impl From<OverrideWord> for OverrideKind {
    fn from(word: OverrideWord) -> Self {
        match word {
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
    pub(in crate::changes) fn command(self, on: &Asked<'_>) -> Result<Proposal> {
        let for_ms = match (&self.lasts, self.permanent) {
            (Some(text), false) => Some(duration("for", text)?),
            (None, true) => None,
            _ => {
                let what = "an override needs a duration: set `for` (such as 30m, at most 72h) or `permanent`";
                return Err(RequestError::bad(what));
            }
        };
        let target = find_target(on.state, &self.target, self.pool)?;
        let expect = last_change(self.expect.as_ref())?;
        let override_safety = self.override_safety.then(|| self.reason.clone());
        let (kind, reason) = (self.kind.into(), self.reason);
        let command = Command::SetOverride(SetOverride { target, kind, reason, for_ms });
        Ok(Proposal { command, expect, override_safety })
    }
}

/// The region or endpoint of that id; of a region perhaps one pool only.
pub(super) fn find_target(
    state: &State,
    typed: &str,
    pool: Option<PoolId>,
) -> Result<OverrideTarget> {
    // Ids are lower-case: who types one otherwise means the same.
    let id = typed.trim().to_ascii_lowercase();
    match (state.override_target(&id), pool) {
        (Some(target), None) => Ok(target),
        (Some(OverrideTarget::Region(region)), Some(pool)) => {
            Ok(OverrideTarget::Pool(pool, region))
        }
        (Some(_), Some(_)) => {
            let what = format!("{id} is an endpoint; `pool` can only be used with a region");
            Err(RequestError::bad(what))
        }
        (None, _) => Err(RequestError::not_found(not_a_target(state, &id))),
    }
}

/// What is said to who names neither a region nor an endpoint.
fn not_a_target(state: &State, id: &str) -> String {
    if state.config.pools.contains_key(id) {
        return format!("{id} is a pool: name a region and add --pool {id}");
    }
    if state.nodes.values().any(|node| node.name == id) {
        return format!("{id} is a node, not a region or endpoint: see gslbctl node drain --help");
    }
    format!("there is no region or endpoint {id}: see gslbctl health")
}
