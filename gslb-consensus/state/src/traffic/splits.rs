//! Splits: the weights of a pool's regions that operators set at run time.
//!
//! A split replaces the `weights` of the traffic file for every reader, through [`State::pool_weights`]. A temporary
//! split hides the pool's lasting one until it expires. A split lists exactly the regions of its pool, so an apply
//! either fits it to the new regions or ends it.

use crate::command::change::Scope;
use crate::expiry::Expired;
use crate::settings::Origin;
use crate::{Revision, Sender, State};
use gslb_model::percent::format_per_mille;
use gslb_model::{Config, Feature, Pool, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The splits of each pool, oldest first.
pub type Splits = BTreeMap<PoolId, Vec<Split>>;

/// The weight of each region of a pool.
pub type PoolWeights = BTreeMap<RegionId, u16>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Split {
    pub weights: PoolWeights,
    /// Expiry in cluster time (ms since 1970).
    pub expires_ms: Option<u64>,
    pub actor: String,
    pub at_ms: u64,
    pub changed: Revision,
    pub origin: Origin,
}

impl Split {
    pub(super) fn has_expired(&self, now_ms: u64) -> bool {
        self.expires_ms.is_some_and(|at_ms| at_ms <= now_ms)
    }

    /// Returns the split for the regions of `pool`, in which new regions have the weight 0. Returns `None` if the pool
    /// lacks a region that has a share, or if its clients follow an elected leader.
    pub fn fitted_to(&self, pool: &Pool) -> Option<Self> {
        let regions = pool.regions();
        let loses_share =
            self.weights.iter().any(|(region, weight)| *weight > 0 && !regions.contains(region));
        if loses_share || pool.expects_one() {
            return None;
        }

        let weight_of = |region: &RegionId| self.weights.get(region).copied().unwrap_or(0);
        let weights = regions.into_iter().map(|region| (region.clone(), weight_of(region)));
        Some(Self { weights: weights.collect(), ..self.clone() })
    }
}

/// Formats weights as the arguments of `gslbctl set-weight`, such as `fra=70 iad=30`.
pub fn format_weights(weights: &PoolWeights) -> String {
    let parts = weights.iter().map(|(region, weight)| format!("{region}={weight}"));
    Vec::from_iter(parts).join(" ")
}

/// Returns each region's part of the sum of the weights, per mille.
pub fn shares_per_mille(weights: &PoolWeights) -> BTreeMap<RegionId, u16> {
    let total = weights.values().copied().map(u32::from).sum::<u32>().max(1);
    let mut shares = BTreeMap::new();
    for (region, weight) in weights {
        let share = (u32::from(*weight) * 1_000 + total / 2) / total;
        shares.insert(region.clone(), u16::try_from(share).unwrap_or(u16::MAX));
    }
    shares
}

/// Formats weights as shares, such as `fra 70 %, iad 30 %`.
pub fn format_shares(weights: &PoolWeights) -> String {
    let parts = shares_per_mille(weights).into_iter().map(|(region, share)| {
        if share.is_multiple_of(10) {
            format!("{region} {} %", share / 10)
        } else {
            format!("{region} {}", format_per_mille(share))
        }
    });
    Vec::from_iter(parts).join(", ")
}

/// Returns the weight that the traffic file declares for a region of a pool.
fn declared_weight(config: &Config, pool: &Pool, region: &RegionId) -> Option<u16> {
    let own = pool.weights.get(region).copied();
    own.or_else(|| Some(config.regions.get(region)?.weight))
}

impl State {
    /// Returns the weights of a pool's regions: its split, or else its `weights`. If the result is empty, the weights of
    /// the regions apply.
    pub fn pool_weights<'s>(&'s self, pool: &'s Pool) -> &'s PoolWeights {
        self.split_of(&pool.id).map_or(&pool.weights, |split| &split.weights)
    }

    /// Returns the weight of each region of a pool before runtime weights, whichever setting it comes from.
    pub fn weights_by_region(&self, pool: &Pool) -> PoolWeights {
        self.completed_weights(pool, self.pool_weights(pool))
    }

    /// Returns the weight of each region of a pool that has `own` as its `weights`.
    pub(crate) fn completed_weights(&self, pool: &Pool, own: &PoolWeights) -> PoolWeights {
        let weight_of = |region: &RegionId| match own.get(region) {
            Some(weight) => *weight,
            None => self.configured_region_weight(region),
        };
        pool.regions().into_iter().map(|region| (region.clone(), weight_of(region))).collect()
    }

    /// Returns the splits of a pool, oldest first.
    pub fn splits_of(&self, pool: &PoolId) -> &[Split] {
        self.splits.get(pool).map_or(&[], Vec::as_slice)
    }

    /// Returns the split that is in effect in a pool.
    pub fn split_of(&self, pool: &PoolId) -> Option<&Split> {
        self.splits_of(pool).last()
    }

    pub(crate) fn set_splits(&mut self, pool: &PoolId, splits: Vec<Split>) {
        if splits == self.splits_of(pool) {
            return;
        }
        let all = Arc::make_mut(&mut self.splits);
        if splits.is_empty() {
            all.remove(pool);
        } else {
            all.insert(pool.clone(), splits);
        }
    }

    /// Returns the regions that stay in a pool, and whose declared weight the pool's `weights` in `next` change.
    pub fn regions_with_new_weights(&self, id: &PoolId, next: &Config) -> Vec<&RegionId> {
        let (Some(old), Some(new)) = (self.config.pools.get(id), next.pools.get(id)) else {
            return Vec::new();
        };
        if old.weights == new.weights {
            return Vec::new();
        }

        let remaining = new.regions();
        let mut regions = Vec::from_iter(old.regions());
        regions.retain(|region| {
            remaining.contains(region)
                && declared_weight(&self.config, old, region) != declared_weight(next, new, region)
        });
        regions
    }

    /// Fits the splits of a pool to its regions. Returns `None` unless all of them fit, because a temporary split must
    /// not outlive the lasting one that it returns to.
    pub(crate) fn fit_splits(&self, splits: &[Split], pool: &Pool) -> Option<Vec<Split>> {
        let fitted: Vec<Split> =
            splits.iter().map(|split| split.fitted_to(pool)).collect::<Option<_>>()?;
        (self.has(Feature::LastingSplits) || fitted == splits).then_some(fitted)
    }

    /// Returns the splits that a pool keeps if an operator applies `next`.
    pub fn splits_after(&self, id: &PoolId, next: &Config) -> Vec<Split> {
        let (Some(old), Some(new)) = (self.config.pools.get(id), next.pools.get(id)) else {
            return Vec::new();
        };
        let is_replaced = if self.has(Feature::LastingSplits) {
            !self.regions_with_new_weights(id, next).is_empty()
        } else {
            old.weights != new.weights
        };
        if is_replaced {
            return Vec::new();
        }
        self.fit_splits(self.splits_of(id), new).unwrap_or_default()
    }

    /// Carries the splits of `before` over to the new configuration. An automatic rollback ends none for other weights,
    /// because no operator is there to accept the loss.
    ///
    /// A team may declare the weights of a protected split. The split then stays, so that the team's next apply cannot
    /// move the clients back.
    pub(crate) fn reconcile_splits(&mut self, before: &Self, is_rollback: bool, by: Sender<'_>) {
        if before.splits.is_empty() {
            return;
        }
        let is_team = before.app_grant(by).is_some();
        for (id, splits) in before.splits.iter() {
            let mut kept = before.splits_after(id, &self.config);
            if kept.is_empty()
                && let Some(pool) = self.config.pools.get(id)
            {
                kept = before.fit_splits(splits, pool).unwrap_or_default();
                kept.retain(|split| {
                    let is_declared = split.origin.is_protected && split.weights == pool.weights;
                    is_rollback || (is_team && is_declared)
                });
            }
            self.set_splits(id, kept);
        }
    }

    /// Returns the scope of a change to a pool's split.
    pub(super) fn split_scope(&self, id: &PoolId) -> Scope {
        let regions = self.config.pools.get(id).into_iter().flat_map(|pool| pool.regions());
        Scope::Pools(regions.map(|region| (id.clone(), region.clone())).collect())
    }

    /// Describes the splits of a pool for the audit trail, newest first.
    pub(crate) fn describe_splits(&self, pool: &PoolId) -> String {
        let mut texts = Vec::new();
        for split in self.splits_of(pool).iter().rev() {
            let until = split.expires_ms.map(|at| format!(" until {at} ms")).unwrap_or_default();
            texts.push(format!("{}{until}", format_weights(&split.weights)));
        }
        if texts.is_empty() { "weights as declared".to_owned() } else { texts.join(", then ") }
    }

    pub(crate) fn next_split_expiry(&self) -> Option<u64> {
        self.splits.values().flatten().filter_map(|split| split.expires_ms).min()
    }

    /// Removes the expired splits, and returns the expiries for the audit trail.
    pub(crate) fn expire_splits(&mut self) -> Vec<Expired> {
        let mut records = Vec::new();
        for (pool, splits) in Arc::clone(&self.splits).iter() {
            let mut remaining = splits.clone();
            remaining.retain(|split| !split.has_expired(self.time_ms));
            if remaining.len() == splits.len() {
                continue;
            }

            let before = self.describe_splits(pool);
            self.set_splits(pool, remaining);
            self.settle_settings(&self.split_scope(pool));
            let object = format!("split of pool {pool}");
            records.push(Expired { object, before, after: self.describe_splits(pool) });
        }
        records
    }
}
