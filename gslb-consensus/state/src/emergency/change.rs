//! An emergency change, its ID and its targets.

use crate::command::change::Scope;
use crate::command::{
    AddressAction, AfterExpiry, ClearOverride, OverrideAddresses, OverrideApp, SetOverride,
    SetWeight, TimeLimit,
};
use crate::formats::optional;
use crate::settings::SettingTarget;
use crate::traffic::AddressSelection;
use crate::{
    AddressRange, Caller, Command, OverrideKind, OverrideTarget, Proposal, Revision, State,
    WeightKey,
};
use gslb_model::{AppId, EndpointId, Pool, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

/// Identifies an emergency change, and orders the changes to one target: by time, then by node ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct EmergencyId {
    /// The accepting node's time in ms since 1970, raised above the ID of every change that the node had seen.
    pub at_ms: u64,
    pub node: u64,
}

impl fmt::Display for EmergencyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.at_ms, self.node)
    }
}

impl FromStr for EmergencyId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let expected = "expected the ID of an emergency change, such as 1767225600000-3";
        let (at_ms, node) = text.split_once('-').ok_or(expected)?;
        Ok(Self {
            at_ms: at_ms.parse().map_err(|_| expected)?,
            node: node.parse().map_err(|_| expected)?,
        })
    }
}

/// A short form of a request's client ID and sequence number. All retries of a request have the same tag.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestTag(u64);

impl RequestTag {
    pub fn new(client: u128, seq: u64) -> Self {
        let bytes = [&client.to_le_bytes()[..], &seq.to_le_bytes()].concat();
        let hash = gslb_model::digest::sha256(&bytes);
        Self(hash.first_chunk().copied().map_or(0, u64::from_le_bytes))
    }
}

/// A setting that an emergency change can replace. A region's override and its weight are different targets.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum EmergencyTarget {
    Override(OverrideTarget),
    Weight(WeightKey),
}

impl EmergencyTarget {
    /// Returns the settings that `command` changes in `state`.
    pub(super) fn of_command(command: &Command, state: &State) -> Vec<Self> {
        match command {
            Command::SetWeight(set) => set.keys(state).into_iter().map(Self::Weight).collect(),
            other => other.override_targets(state).into_iter().map(Self::Override).collect(),
        }
    }

    fn of_endpoints(endpoints: &[EndpointId]) -> Vec<Self> {
        endpoints.iter().map(|id| Self::Override(OverrideTarget::Endpoint(id.clone()))).collect()
    }

    pub(super) fn exists(&self, state: &State) -> bool {
        match self {
            Self::Override(target) => target.exists(&state.config),
            Self::Weight((None, region)) => state.config.regions.contains_key(region),
            Self::Weight((Some(pool), region)) => state.config.pool_reaches(pool, region),
        }
    }

    /// Returns the revision at which the current setting was made, or `None` if the target has no setting.
    pub(super) fn set_at(&self, state: &State) -> Option<Revision> {
        match self {
            Self::Override(target) => Some(state.overrides.get(target)?.changed),
            Self::Weight(key) => Some(state.weights.get(key)?.changed),
        }
    }

    /// Returns the pools whose answers depend on this setting.
    pub(super) fn pools<'s>(&self, state: &'s State) -> Vec<&'s Arc<Pool>> {
        let scope = match self {
            Self::Override(target) => target.scope(state),
            Self::Weight((pool, region)) => Scope::Traffic(region.clone(), pool.clone()),
        };
        scope.pools(&state.config)
    }
}

impl fmt::Display for EmergencyTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Override(target) => write!(f, "the override of {target}"),
            Self::Weight((None, region)) => write!(f, "the weight of region {region}"),
            Self::Weight((Some(pool), region)) => {
                write!(f, "the weight of region {region} in pool {pool}")
            }
        }
    }
}

/// The new setting. A `kind` or `weight` of `None` clears the setting.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Action {
    Override {
        target: OverrideTarget,
        kind: Option<OverrideKind>,
    },
    Addresses {
        range: AddressRange,
        pool: Option<PoolId>,
        /// The endpoints that the accepting node found in the range. All nodes change these endpoints.
        endpoints: Vec<EndpointId>,
        kind: Option<OverrideKind>,
        #[serde(with = "optional")]
        app: Option<AppId>,
    },
    Weight {
        key: WeightKey,
        weight: Option<u16>,
        is_dial: bool,
        /// The region's declared weight on the accepting node.
        declared: u16,
        /// The app that the weight is limited to, with the pools that it had on the accepting node.
        #[serde(with = "optional")]
        app: Option<(AppId, Vec<PoolId>)>,
    },
    /// Requires format generation 16.
    App {
        app: AppId,
        region: RegionId,
        /// The pools that the app had on the accepting node.
        pools: Vec<PoolId>,
        kind: Option<OverrideKind>,
    },
}

/// The changes that the accepting node had seen. Any other change to the same target is a conflict.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Seen {
    pub(super) revision: Revision,
    /// The cluster time of that revision, in ms since 1970.
    pub(super) time_ms: u64,
    /// The newest emergency change.
    pub(super) emergency: Option<EmergencyId>,
    /// The recent requests that went through the node. An attempt that failed for lack of a quorum can stay in the log,
    /// and be committed later.
    pub(super) requests: Vec<RequestTag>,
}

/// A change of an override or a weight that a node accepted without a quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmergencyChange {
    pub id: EmergencyId,
    pub author: String,
    pub caller: Caller,
    /// The name of the node that accepted the change.
    pub node_name: String,
    /// The time of acceptance, in ms since 1970 on the clock of the node that holds this copy.
    pub made_ms: u64,
    /// The duration in ms. `None` for a change that clears a setting.
    pub for_ms: Option<u64>,
    pub reason: String,
    pub overrides_safety: bool,
    pub request: RequestTag,
    pub(super) action: Action,
    pub(super) seen: Seen,
    /// The drills whose abort conditions the change met on the accepting node. Observers cannot evaluate the conditions.
    pub(super) aborted_drills: Vec<u64>,
}

impl EmergencyChange {
    /// Returns the expiry in ms since 1970, or `None` for a change that clears a setting.
    pub fn expires_ms(&self) -> Option<u64> {
        self.for_ms.map(|for_ms| self.made_ms.saturating_add(for_ms))
    }

    pub fn summary(&self) -> String {
        self.proposal().summary()
    }

    pub fn targets(&self) -> Vec<EmergencyTarget> {
        match &self.action {
            Action::Override { target, .. } => vec![EmergencyTarget::Override(target.clone())],
            Action::Addresses { endpoints, .. } => EmergencyTarget::of_endpoints(endpoints),
            Action::App { region, pools, .. } => {
                let target = |pool: &PoolId| OverrideTarget::Pool(pool.clone(), region.clone());
                pools.iter().map(target).map(EmergencyTarget::Override).collect()
            }
            Action::Weight { key: (_, region), app: Some((_, pools)), .. } => pools
                .iter()
                .map(|pool| EmergencyTarget::Weight((Some(pool.clone()), region.clone())))
                .collect(),
            Action::Weight { key, .. } => vec![EmergencyTarget::Weight(key.clone())],
        }
    }

    pub fn concerns(&self, app: &AppId, state: &State) -> bool {
        self.targets().into_iter().any(|target| match target {
            EmergencyTarget::Override(it) => SettingTarget::Endpoints(it).concerns(app, state),
            EmergencyTarget::Weight((pool, region)) => {
                SettingTarget::in_region(&region, pool.as_ref(), None).concerns(app, state)
            }
        })
    }

    /// Returns the app, the region and the known pools of a change for a whole app.
    pub(super) fn app(&self) -> Option<(&AppId, &RegionId, &[PoolId])> {
        match &self.action {
            Action::App { app, region, pools, .. }
            | Action::Weight { key: (_, region), app: Some((app, pools)), .. } => {
                Some((app, region, pools))
            }
            _ => None,
        }
    }

    /// Returns the addresses that the change names, or `None` if it has another target.
    pub(super) fn addresses(&self) -> Option<AddressSelection> {
        let Action::Addresses { range, pool, app, .. } = &self.action else { return None };
        Some(AddressSelection { range: *range, pool: pool.clone(), app: app.clone() })
    }

    /// Returns the kind of override that the change sets, or `None` if it sets none.
    pub(super) fn override_kind(&self) -> Option<OverrideKind> {
        match self.action {
            Action::Override { kind, .. }
            | Action::Addresses { kind, .. }
            | Action::App { kind, .. } => kind,
            Action::Weight { .. } => None,
        }
    }

    /// Returns the ordinary proposal that makes the same change.
    pub fn proposal(&self) -> Proposal {
        let (reason, for_ms) = (self.reason.clone(), self.for_ms);
        let command = match self.action.clone() {
            Action::Override { target, kind: Some(kind) } => {
                Command::SetOverride(SetOverride { target, kind, reason, for_ms })
            }
            Action::Override { target, kind: None } => {
                Command::ClearOverride(ClearOverride { target, reason })
            }
            Action::Addresses { range, pool, kind, app, .. } => {
                let action =
                    kind.map_or(AddressAction::Clear, |kind| AddressAction::Set { kind, for_ms });
                Command::OverrideAddresses(OverrideAddresses { range, pool, action, reason, app })
            }
            Action::App { app, region, kind, .. } => {
                Command::OverrideApp(OverrideApp { app, region, kind, for_ms, reason })
            }
            Action::Weight { key: (pool, region), weight, is_dial, app, .. } => {
                let limit = for_ms.map(|for_ms| TimeLimit { for_ms, then: AfterExpiry::Previous });
                Command::SetWeight(SetWeight {
                    pool,
                    reason,
                    dial: is_dial,
                    limit,
                    app: app.map(|(id, _)| id),
                    ..SetWeight::new(region, weight)
                })
            }
        };
        let override_safety = self.overrides_safety.then(|| self.reason.clone());
        Proposal { override_safety, ..command.into() }
    }

    /// Returns a copy without the author and the reason, which observers do not receive. The copy has the rights of a
    /// node, because an observer has no users to check it against.
    #[must_use]
    pub fn for_observers(&self) -> Self {
        let (author, reason) = (String::new(), String::new());
        Self { author, reason, caller: Caller::default(), ..self.clone() }
    }

    /// Returns the copy for observers, given the committed state and all `held` changes. Observers cannot compare
    /// authors, so a change that follows one of another author gets a unique placeholder, which makes it stack.
    #[must_use]
    pub fn for_observers_among<'c>(
        &self,
        state: &State,
        mut held: impl Iterator<Item = &'c Arc<Self>>,
    ) -> Self {
        let targets = BTreeSet::from_iter(self.targets());
        let is_shared = |other: &Arc<Self>| {
            other.id < self.id
                && other.author != self.author
                && other.targets().iter().any(|target| targets.contains(target))
        };
        let stacks = self.override_kind().is_some()
            && (held.any(is_shared) || targets.iter().any(|it| !state.beside(self, it).is_empty()));
        let author = if stacks { format!("emergency change {}", self.id) } else { String::new() };
        Self { author, ..self.for_observers() }
    }
}
