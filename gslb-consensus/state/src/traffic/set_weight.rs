//! Sets or clears a runtime weight.

use super::OverrideAddresses;
use super::{PreviousWeight, RuntimeWeight, WeightExpiry, WeightKey};
use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::formats::optional;
use crate::settings::SettingTarget;
use crate::{Command, Generation, OldFeature, Reply, Revision, State};
use gslb_model::AppId;
use gslb_model::document::units::format_ms;
use gslb_model::limits::{OVERRIDE_MS_MAX, WEIGHT_MAX};
use gslb_model::{PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetWeight {
    pub region: RegionId,
    pub pool: Option<PoolId>,
    /// The weight, from 0 to 1000. `None` restores the configured weight.
    pub weight: Option<u16>,
    pub reason: String,
    /// Whether the weight is a traffic dial, which scales all traffic steered to the region. Otherwise it only splits
    /// traffic among equally ranked regions.
    #[serde(with = "optional")]
    pub dial: bool,
    /// Makes the weight temporary.
    #[serde(with = "optional")]
    pub limit: Option<TimeLimit>,
    /// Limits the weight to the pools of this app.
    #[serde(with = "optional")]
    pub app: Option<AppId>,
    /// For an undo within an app, the weight that each pool gets back instead of `weight`, with its author.
    #[serde(with = "optional")]
    pub earlier: Vec<(PoolId, Option<RuntimeWeight>)>,
}

/// The duration of a temporary weight, and the weight that follows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeLimit {
    /// The duration, in ms of cluster time.
    pub for_ms: u64,
    pub then: AfterExpiry,
}

/// The runtime weight that returns when a temporary weight expires.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AfterExpiry {
    /// The last weight without an expiry, as of the time when the command is applied.
    Previous,
    /// This runtime weight, or no runtime weight. An undo uses this variant to restore a temporary weight as it was.
    Fixed(Option<Box<PreviousWeight>>),
}

impl Change for SetWeight {
    /// Returns the change in the form of its command line.
    fn summary(&self, _: Generation) -> String {
        let scope = match (&self.pool, &self.app) {
            (Some(pool), _) => format!(" for pool {pool}"),
            (None, Some(app)) => format!(" for app {app}"),
            (None, None) => String::new(),
        };
        let limit = match &self.limit {
            Some(TimeLimit { for_ms, then: AfterExpiry::Previous }) => {
                format!(" --for {}", format_ms(*for_ms))
            }
            Some(TimeLimit { then: AfterExpiry::Fixed(_), .. }) => {
                " until its original expiry".to_owned()
            }
            None => String::new(),
        };

        match self.weight {
            Some(weight) => format!("set-weight {} {weight}{scope}{limit}", self.region),
            None if self.sets_any() => format!("restore the weights of {}", self.target()),
            None => format!("set-weight {} --clear{scope}", self.region),
        }
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| {
            let distinct: BTreeSet<String> =
                self.keys(state).iter().map(|key| state.describe_weight_of(key)).collect();
            OverrideAddresses::list(&Vec::from_iter(distinct))
        })
    }

    /// Sets or clears the weight of the region, or of the region in one pool or in each pool of an app.
    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        let Some(region) = state.config.regions.get(&self.region) else {
            refuse!(NotFound, "there is no region {}", self.region);
        };
        self.check(state)?;
        let declared = region.weight;

        if !self.earlier.is_empty() {
            self.restore(state, declared);
            return Ok(None);
        }

        let runtime = self.weight.map(|weight| RuntimeWeight {
            weight,
            declared,
            origin: state.origin(by, &self.target(), &self.reason),
            actor: by.name.to_owned(),
            at_ms: state.time_ms,
            changed: state.revision(),
            ..RuntimeWeight::default()
        });

        // The pools of an app share the new weight, but each returns to its own weight after the expiry.
        for part in self.parts(state) {
            let expiry = self.limit.as_ref().map(|limit| WeightExpiry {
                at_ms: state.time_ms.saturating_add(limit.for_ms),
                previous: part.returning_weight(state),
            });
            let weights = Arc::make_mut(&mut state.weights);
            weights.set(part.key(), runtime.clone(), self.is_dial(), expiry);
        }
        Ok(None)
    }
}

/// Returns a saved weight as of `now_ms`: the weight itself, or its previous weight if it has expired. Returns `None`
/// if it has expired and has no previous weight.
pub(super) fn weight_at(saved: &RuntimeWeight, now_ms: u64) -> Option<RuntimeWeight> {
    match saved.expiry.as_deref() {
        Some(expiry) if expiry.at_ms <= now_ms => expiry.clone().into_previous(),
        _ => Some(saved.clone()),
    }
}

impl SetWeight {
    /// Returns the command that sets or clears the traffic dial of a whole region.
    pub fn new(region: RegionId, weight: Option<u16>) -> Self {
        Self {
            region,
            pool: None,
            weight,
            reason: String::new(),
            dial: true,
            limit: None,
            app: None,
            earlier: Vec::new(),
        }
    }

    pub fn target(&self) -> SettingTarget {
        SettingTarget::in_region(&self.region, self.pool.as_ref(), self.app.as_ref())
    }

    /// Returns one command for each pool of the app, or else this command.
    pub fn parts(&self, state: &State) -> Vec<Self> {
        let Some(app) = &self.app else { return vec![self.clone()] };
        let plain = Self { app: None, earlier: Vec::new(), ..self.clone() };
        state
            .app_pools_in(app, &self.region)
            .into_iter()
            .map(|pool| Self { pool: Some(pool), ..plain.clone() })
            .collect()
    }

    pub(crate) fn keys(&self, state: &State) -> Vec<WeightKey> {
        self.parts(state).iter().map(Self::key).collect()
    }

    /// Returns whether the command sets or restores at least one runtime weight.
    pub(crate) fn sets_any(&self) -> bool {
        self.weight.is_some() || self.earlier.iter().any(|(_, weight)| weight.is_some())
    }

    pub(crate) fn scope(&self, state: &State) -> Scope {
        match &self.app {
            Some(app) => state.scope_of_app(app, &self.region),
            None => Scope::Traffic(self.region.clone(), self.pool.clone()),
        }
    }

    /// Gives each pool its earlier weight. If that weight has expired since, the pool gets the weight that follows it.
    fn restore(&self, state: &mut State, declared: u16) {
        let now_ms = state.time_ms;
        let changed = state.revision();

        // A pool that has joined the app since the change gets the earlier weight of the whole app.
        let of_whole_app = self
            .earlier
            .iter()
            .filter_map(|(_, weight)| weight.as_ref())
            .find(|weight| weight.origin.for_app.is_some());

        for key in self.keys(state) {
            let (pool, _) = &key;
            let listed = self.earlier.iter().find(|(other, _)| pool.as_ref() == Some(other));
            let earlier = match listed {
                Some((_, weight)) => weight.as_ref(),
                None => of_whole_app,
            };
            let restored = earlier
                .and_then(|weight| weight_at(weight, now_ms))
                .map(|weight| RuntimeWeight { declared, changed, ..weight });
            Arc::make_mut(&mut state.weights).put(key, restored);
        }
    }

    /// Returns the command that restores the weights of the state `before`. The result is never `None`.
    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let earlier = self.weights_within_app(before);
        if self.app.is_some() {
            let clear = Self::new(self.region.clone(), None);
            return Some(Command::SetWeight(Self { app: self.app.clone(), earlier, ..clear }));
        }

        let key = self.key();
        let limit = before.weights.expiry(&key).map(|expiry| TimeLimit {
            for_ms: expiry.at_ms.saturating_sub(before.time_ms),
            then: AfterExpiry::Fixed(expiry.previous.clone().map(Box::new)),
        });
        Some(Command::SetWeight(Self {
            weight: self.current(before).map(|current| current.weight),
            reason: String::new(),
            dial: before.weights.is_dial(&key),
            limit,
            earlier,
            ..self.clone()
        }))
    }

    /// Returns the runtime weight of each pool that the command changes, for [`Self::earlier`]. The result is empty if
    /// no app owns the target, or if the format generation has no settings of apps.
    fn weights_within_app(&self, state: &State) -> Vec<(PoolId, Option<RuntimeWeight>)> {
        if !state.has(OldFeature::AppSettings) {
            return Vec::new();
        }
        let target = self.target();
        let (app, _) = target.app_and_region(state);
        if app.is_none() {
            return Vec::new();
        }

        let mut weights = Vec::new();
        for key in self.keys(state) {
            if let (Some(pool), _) = &key {
                weights.push((pool.clone(), state.weights.get(&key).cloned()));
            }
        }
        weights
    }

    /// Shortens the temporary weight of an undo by `passed_ms`, so that the weight keeps its original expiry. If that
    /// time has passed, returns the command that sets the weight which would have returned.
    pub(crate) fn later_by(mut self, passed_ms: u64) -> Self {
        let Some(TimeLimit { for_ms, then: AfterExpiry::Fixed(previous) }) = &mut self.limit else {
            return self;
        };
        *for_ms = for_ms.saturating_sub(passed_ms);
        if *for_ms > 0 {
            return self;
        }

        let weight = previous.as_ref().map(|previous| previous.runtime.weight);
        let dial = previous.as_ref().is_some_and(|previous| previous.is_dial);
        Self { weight, dial, limit: None, ..self }
    }

    /// Returns the runtime weight that returns when the weight of this command expires, if there is one.
    pub fn returning_weight(&self, state: &State) -> Option<PreviousWeight> {
        match &self.limit.as_ref()?.then {
            AfterExpiry::Previous => state.lasting_weight(&self.key()),
            AfterExpiry::Fixed(previous) => previous.as_deref().cloned(),
        }
    }

    /// Returns the key of a command without an app; see [`Self::parts`].
    pub fn key(&self) -> WeightKey {
        (self.pool.clone(), self.region.clone())
    }

    pub fn is_dial(&self) -> bool {
        self.dial && self.weight.is_some()
    }

    /// Returns the newest of the weights that the command replaces.
    pub fn current<'s>(&self, state: &'s State) -> Option<&'s RuntimeWeight> {
        let keys = self.keys(state);
        keys.iter().filter_map(|key| state.weights.get(key)).max_by_key(|weight| weight.changed)
    }

    /// Refuses a weight that is too large, a pool or app without endpoints in the region, and an invalid time limit.
    fn check(&self, state: &State) -> Result<(), Reply> {
        if self.weight.is_some_and(|weight| weight > WEIGHT_MAX) {
            refuse!(Invalid, "a weight is 0 to {WEIGHT_MAX}");
        }
        if let Some(pool) = &self.pool
            && !state.config.pool_reaches(pool, &self.region)
        {
            refuse!(NotFound, "there is no pool {pool} with endpoints in region {}", self.region);
        }
        state.check_app_in(self.app.as_ref(), &self.region)?;

        let Some(limit) = &self.limit else { return Ok(()) };
        if !state.has(OldFeature::TemporaryWeights) {
            refuse!(
                UpgradeUnfinished,
                "set-weight --for needs version 0.4 on every node: finish the upgrade first"
            );
        }
        if self.weight.is_none() {
            refuse!(Invalid, "--for needs a weight, and cannot be combined with --clear");
        }
        if !(1..=OVERRIDE_MS_MAX).contains(&limit.for_ms) {
            refuse!(
                Invalid,
                "a temporary weight lasts more than 0s and at most 72h; omit --for to keep the weight until it is cleared"
            );
        }
        Ok(())
    }

    /// Returns a description of the runtime weight and the revision of its last change.
    pub(crate) fn last_change(&self, state: &State) -> (String, Option<Revision>) {
        let of_pool = self.pool.as_ref().map_or(String::new(), |pool| format!(" in pool {pool}"));
        let object = format!("runtime weight of {}{of_pool}", self.region);
        (object, self.current(state).map(|weight| weight.changed))
    }
}
