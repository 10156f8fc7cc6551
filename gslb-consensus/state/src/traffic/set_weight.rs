//! Sets or clears a runtime weight.

use super::OverrideAddresses;
use super::{PreviousWeight, RuntimeWeight, WeightExpiry, WeightKey};
use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::formats::optional;
use crate::settings::SettingTarget;
use crate::{Command, Feature, Generation, Reply, Revision, State};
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
    fn summary(&self, _: Generation) -> String {
        let app = self.app.as_ref().map_or(String::new(), |app| format!(" for app {app}"));
        let pool = self.pool.as_ref().map_or(app, |pool| format!(" for pool {pool}"));
        let limit = self.limit.as_ref().map_or(String::new(), |limit| match limit.then {
            AfterExpiry::Previous => format!(" --for {}", format_ms(limit.for_ms)),
            AfterExpiry::Fixed(_) => " until its original expiry".to_owned(),
        });
        match self.weight {
            Some(weight) => format!("set-weight {} {weight}{pool}{limit}", self.region),
            None if self.sets_any() => format!("restore the weights of {}", self.target()),
            None => format!("set-weight {} --clear{pool}", self.region),
        }
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| {
            let texts = BTreeSet::from_iter(
                self.keys(state).iter().map(|key| state.describe_weight_of(key)),
            );
            OverrideAddresses::list(&Vec::from_iter(texts))
        })
    }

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
        for part in self.parts(state) {
            let expiry = self.limit.as_ref().map(|limit| WeightExpiry {
                at_ms: state.time_ms.saturating_add(limit.for_ms),
                previous: part.returning_weight(state),
            });
            Arc::make_mut(&mut state.weights).set(
                part.key(),
                runtime.clone(),
                self.is_dial(),
                expiry,
            );
        }
        Ok(None)
    }
}

impl SetWeight {
    /// Returns the command that sets or clears the traffic dial of a whole region.
    pub fn new(region: RegionId, weight: Option<u16>) -> Self {
        let (pool, reason, limit, app, earlier) = Default::default();
        Self { region, pool, weight, reason, dial: true, limit, app, earlier }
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

    pub(crate) fn sets_any(&self) -> bool {
        self.weight.is_some() || self.earlier.iter().any(|(_, it)| it.is_some())
    }

    pub(crate) fn scope(&self, state: &State) -> Scope {
        match &self.app {
            Some(app) => state.scope_of_app(app, &self.region),
            None => Scope::Traffic(self.region.clone(), self.pool.clone()),
        }
    }

    /// Gives each pool its earlier weight. A later pool of the app gets the earlier weight of the whole app.
    fn restore(&self, state: &mut State, declared: u16) {
        let of_app = self
            .earlier
            .iter()
            .find(|(_, it)| it.as_ref().is_some_and(|it| it.origin.for_app.is_some()));
        let (now_ms, changed) = (state.time_ms, state.revision());
        for key in self.keys(state) {
            let found =
                self.earlier.iter().find(|(pool, _)| key.0.as_ref() == Some(pool)).or(of_app);
            let weight = found.and_then(|(_, it)| it.clone()).and_then(|mut it| {
                match it.expiry.take_if(|end| end.at_ms <= now_ms) {
                    Some(expired) => expired.into_previous(),
                    None => Some(it),
                }
            });
            Arc::make_mut(&mut state.weights)
                .put(key, weight.map(|it| RuntimeWeight { declared, changed, ..it }));
        }
    }

    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let is_in_app =
            before.has(Feature::AppSettings) && self.target().app_and_region(before).0.is_some();
        let keys = self.keys(before).into_iter().filter(|_| is_in_app);
        let earlier = keys
            .filter_map(|key| Some((key.0.clone()?, before.weights.get(&key).cloned())))
            .collect();
        if self.app.is_some() {
            return Some(Command::SetWeight(Self {
                app: self.app.clone(),
                earlier,
                ..Self::new(self.region.clone(), None)
            }));
        }
        let dial = before.weights.is_dial(&self.key());
        let (weight, reason) = (self.current(before).map(|was| was.weight), String::new());
        let limit = before.weights.expiry(&self.key()).map(|expiry| TimeLimit {
            for_ms: expiry.at_ms.saturating_sub(before.time_ms),
            then: AfterExpiry::Fixed(expiry.previous.clone().map(Box::new)),
        });
        Some(Command::SetWeight(Self { weight, reason, dial, limit, earlier, ..self.clone() }))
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
        self.keys(state).iter().filter_map(|key| state.weights.get(key)).max_by_key(|it| it.changed)
    }

    fn check(&self, state: &State) -> Result<(), Reply> {
        if self.weight.is_some_and(|w| w > WEIGHT_MAX) {
            refuse!(Invalid, "a weight is 0 to {WEIGHT_MAX}");
        }
        if let Some(pool) = &self.pool
            && !state.config.pool_reaches(pool, &self.region)
        {
            refuse!(NotFound, "there is no pool {pool} with endpoints in region {}", self.region);
        }
        state.check_app_in(self.app.as_ref(), &self.region)?;
        let Some(limit) = &self.limit else { return Ok(()) };
        if !state.has(Feature::TemporaryWeights) {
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
