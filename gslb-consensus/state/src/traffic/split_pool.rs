//! Sets or clears the split of a pool.

use super::set_weight::weight_at;
use super::splits::{PoolWeights, Split, format_weights};
use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::settings::SettingTarget;
use crate::{Command, Generation, Reply, Revision, RuntimeWeight, State};
use gslb_model::document::units::format_ms;
use gslb_model::limits::{OVERRIDE_MS_MAX, WEIGHT_MAX};
use gslb_model::{Feature, Pool, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SplitPool {
    pub pool: PoolId,
    pub to: SplitTo,
    pub reason: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SplitTo {
    Weights {
        weights: PoolWeights,
        for_ms: Option<u64>,
    },
    Declared,
    /// The earlier splits and runtime weights of the pool, which an undo restores unless they have expired.
    Earlier {
        splits: Vec<Split>,
        runtime_weights: Vec<(RegionId, Option<RuntimeWeight>)>,
    },
}

impl Change for SplitPool {
    /// Returns the change in the form of its command line.
    fn summary(&self, _: Generation) -> String {
        let to = match &self.to {
            SplitTo::Weights { weights, for_ms } => {
                let limit = for_ms.map(|ms| format!(" --for {}", format_ms(ms)));
                format_weights(weights) + &limit.unwrap_or_default()
            }
            SplitTo::Declared => "--clear".to_owned(),
            SplitTo::Earlier { .. } => "to its previous split".to_owned(),
        };
        format!("set-weight --pool {} {to}", self.pool)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_splits(&self.pool))
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        self.check(state)?;

        for (region, weight) in self.new_runtime_weights(state) {
            Arc::make_mut(&mut state.weights).put((Some(self.pool.clone()), region), weight);
        }
        let mut splits = self.new_splits(state, by);
        splits.retain(|split| !split.has_expired(state.time_ms));
        state.set_splits(&self.pool, splits);
        Ok(None)
    }
}

impl SplitPool {
    /// Returns the splits that the pool has after the command, including any that have expired.
    fn new_splits(&self, state: &State, by: Sender<'_>) -> Vec<Split> {
        let (weights, for_ms) = match &self.to {
            SplitTo::Weights { weights, for_ms } => (weights, for_ms),
            SplitTo::Declared => return Vec::new(),
            SplitTo::Earlier { splits, .. } => {
                let pool = state.config.pools.get(&self.pool);
                return pool.and_then(|pool| state.fit_splits(splits, pool)).unwrap_or_default();
            }
        };

        // A temporary split only hides the lasting one, which returns when it expires.
        let mut splits = state.splits_of(&self.pool).to_vec();
        splits.retain(|split| for_ms.is_some() && split.expires_ms.is_none());
        splits.push(Split {
            weights: weights.clone(),
            expires_ms: for_ms.map(|ms| state.time_ms.saturating_add(ms)),
            actor: by.name.to_owned(),
            at_ms: state.time_ms,
            changed: state.revision(),
            origin: state.origin(by, &SettingTarget::Split(self.pool.clone()), &self.reason),
        });
        splits
    }

    /// Returns the runtime weights of the pool that the command changes. `None` ends a weight.
    ///
    /// A weight that was set for this pool alone was an earlier choice of the same shares, so a split ends it. The weight
    /// 0 and the weights of a region or an app take traffic off a site, and stay.
    fn new_runtime_weights(&self, state: &State) -> Vec<(RegionId, Option<RuntimeWeight>)> {
        let mut changed = Vec::new();
        match &self.to {
            SplitTo::Weights { weights, .. } => {
                for region in weights.keys() {
                    let own = self.runtime_weight(state, region);
                    if own.is_some_and(|own| own.weight > 0 && own.origin.for_app.is_none()) {
                        changed.push((region.clone(), None));
                    }
                }
            }
            SplitTo::Declared => {}
            SplitTo::Earlier { runtime_weights, .. } => {
                for (region, saved) in runtime_weights {
                    // A weight that was set after the undone split stays.
                    if saved.is_some() && self.runtime_weight(state, region).is_some() {
                        continue;
                    }
                    // The split may have outlasted the removal of the region.
                    if state.has(Feature::LastingSplits)
                        && !state.config.pool_reaches(&self.pool, region)
                    {
                        continue;
                    }
                    let declared = state.configured_region_weight(region);
                    let restored = saved.as_ref().and_then(|saved| weight_at(saved, state.time_ms));
                    changed.push((region.clone(), restored.filter(|it| it.declared == declared)));
                }
            }
        }
        changed
    }

    fn runtime_weight<'s>(&self, state: &'s State, region: &RegionId) -> Option<&'s RuntimeWeight> {
        state.weights.get(&(Some(self.pool.clone()), region.clone()))
    }

    pub(crate) fn scope(&self, state: &State) -> Scope {
        state.split_scope(&self.pool)
    }

    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let mut runtime_weights = self.new_runtime_weights(before);
        for (region, weight) in &mut runtime_weights {
            *weight = self.runtime_weight(before, region).cloned();
        }
        let splits = before.splits_of(&self.pool).to_vec();
        let to = SplitTo::Earlier { splits, runtime_weights };
        Some(Command::SplitPool(Self { pool: self.pool.clone(), to, reason: String::new() }))
    }

    /// Returns a description of the split and the revision of its last change.
    pub(crate) fn last_change(&self, state: &State) -> (String, Option<Revision>) {
        let changed = state.split_of(&self.pool).map(|split| split.changed);
        (format!("split of pool {}", self.pool), changed)
    }

    fn check(&self, state: &State) -> Result<(), Reply> {
        let id = &self.pool;
        let Some(pool) = state.config.pools.get(id) else {
            refuse!(NotFound, "there is no pool {id}");
        };
        match &self.to {
            SplitTo::Weights { weights, for_ms } => {
                if for_ms.is_some_and(|ms| !(1..=OVERRIDE_MS_MAX).contains(&ms)) {
                    refuse!(
                        Invalid,
                        "a temporary split lasts more than 0s and at most 72h; omit --for to keep it until it is cleared"
                    );
                }
                self.check_regions(state, pool, weights)?;
                check_weights(state, pool, weights)
            }
            SplitTo::Declared if state.split_of(id).is_none() => {
                refuse!(NotFound, "pool {id} has no split")
            }
            SplitTo::Earlier { splits, .. } if state.fit_splits(splits, pool).is_none() => {
                refuse!(
                    Conflict,
                    "pool {id} has changed since, and its previous split no longer fits"
                )
            }
            SplitTo::Declared | SplitTo::Earlier { .. } => Ok(()),
        }
    }

    /// Refuses weights that do not list exactly the regions of the pool, and returns the complete command.
    fn check_regions(&self, state: &State, pool: &Pool, given: &PoolWeights) -> Result<(), Reply> {
        let mut complete = state.weights_by_region(pool);
        let unknown = given.keys().find(|region| !complete.contains_key(*region));
        let missing = complete.keys().filter(|region| !given.contains_key(*region));
        let missing = Vec::from_iter(missing.map(RegionId::as_str)).join(", ");
        let problem = match unknown {
            Some(region) => format!("pool {} has no endpoint in region {region}", pool.id),
            None if missing.is_empty() => return Ok(()),
            None => format!("a split lists every region of its pool, and this one lacks {missing}"),
        };

        for (region, weight) in &mut complete {
            *weight = given.get(region).copied().unwrap_or(*weight);
        }
        let for_ms = if let SplitTo::Weights { for_ms, .. } = self.to { for_ms } else { None };
        let completed = Self { to: SplitTo::Weights { weights: complete, for_ms }, ..self.clone() };
        let command = completed.summary(state.generation);
        refuse!(Invalid, "{problem}. With the present weights of the others:\n  gslbctl {command}")
    }
}

/// Refuses weights that the pool cannot follow.
fn check_weights(state: &State, pool: &Pool, weights: &PoolWeights) -> Result<(), Reply> {
    let id = &pool.id;
    if pool.expects_one() {
        refuse!(
            Invalid,
            "pool {id} has `expect = \"one\"`, so its clients follow the elected leader: move the leader instead"
        );
    }
    if weights.values().any(|weight| *weight > WEIGHT_MAX) {
        refuse!(Invalid, "a weight is 0 to {WEIGHT_MAX}");
    }
    if weights.values().all(|weight| *weight == 0) {
        refuse!(Invalid, "at least one region needs a weight above 0; to empty a region, drain it");
    }

    let mut with_share = weights.iter().filter(|(_, weight)| **weight > 0);
    if let Some((region, _)) = with_share.find(|(id, _)| state.configured_region_weight(id) == 0) {
        refuse!(
            Invalid,
            "region {region} has `weight = 0` in the traffic file, so it is a standby in every pool and cannot get a \
             share. Remove that setting, and give {region} the weight 0 in the `weights` of each pool in which it \
             stays a standby"
        );
    }
    Ok(())
}
