//! Splits: the weights of a pool's regions that operators set at run time.
//!
//! A split replaces the `weights` of the traffic file for every reader, through [`State::pool_weights`]. A temporary
//! split hides the pool's lasting one until it expires.

use crate::command::change::Scope;
use crate::expiry::Expired;
use crate::settings::Origin;
use crate::{Revision, Sender, State};
use gslb_model::{Pool, PoolId, RegionId};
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

    /// Returns whether the traffic file could declare these weights for a pool.
    pub(crate) fn fits(&self, pool: &Pool) -> bool {
        !pool.expects_one() && self.weights.keys().eq(pool.regions())
    }

    /// Returns whether the split stays when an apply replaces the pool `old` with `new`.
    pub fn outlasts(&self, old: &Pool, new: &Pool) -> bool {
        old.weights == new.weights && self.fits(new)
    }
}

/// Formats weights as the arguments of `gslbctl set-weight`, such as `fra=70 iad=30`.
pub fn format_weights(weights: &PoolWeights) -> String {
    let parts = weights.iter().map(|(region, weight)| format!("{region}={weight}"));
    Vec::from_iter(parts).join(" ")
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

    /// Keeps only the splits for which `stays` returns `true`. It gets the split and its pool in `before` and now.
    pub(crate) fn retain_splits(
        &mut self,
        before: &Self,
        stays: impl Fn(&Split, &Pool, &Pool) -> bool,
    ) {
        for (id, splits) in before.splits.iter() {
            let mut kept = Vec::new();
            if let (Some(old), Some(new)) = (before.config.pools.get(id), self.config.pools.get(id))
            {
                kept.extend(splits.iter().filter(|split| stays(split, old, new)).cloned());
            }
            self.set_splits(id, kept);
        }
    }

    /// Ends the splits of the pools whose weights or regions differ from those in `before`. An automatic rollback ends
    /// none for other weights, because no operator is there to accept the loss.
    ///
    /// A team may declare the weights of a protected split. The split then stays, so that the team's next apply cannot
    /// move the clients back.
    pub(crate) fn reconcile_splits(&mut self, before: &Self, is_rollback: bool, by: Sender<'_>) {
        if before.splits.is_empty() {
            return;
        }
        let is_team = before.app_grant(by).is_some();
        self.retain_splits(before, |split, old, new| {
            let is_declared = is_team && split.origin.is_protected && split.weights == new.weights;
            split.outlasts(old, new) || (split.fits(new) && (is_rollback || is_declared))
        });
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
