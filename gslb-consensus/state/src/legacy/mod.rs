//! Settings whose meaning changed with format generation 15, and the objects that keep the old meaning.
//!
//! ```text
//! generation raised to 15 --> pools with `partial_weight` or host names,
//!                             regions with `limits.connections`                  --> old meaning
//! configuration applied   --> an edited pool, or a region with edited limits     --> new meaning
//! undo, rollback          --> the meaning that the restored object had
//! generation raised to 21 --> all objects                                        --> new meaning
//! ```
//!
//! The next release can delete this directory, except for the stored types. Outside it, the old meanings are only behind
//! [`State::keeps_old_partial_weight`], [`State::counts_each_address`], [`State::counts_backend_connections`] and
//! [`State::old_settings`].

mod host_names;
mod switches;

pub use host_names::pools_that_count_addresses;

use crate::history::RevertTarget;
use crate::{Feature, Generation, OldFeature, State};
use gslb_model::{Config, LoadLimits, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use switches::Switches;

/// The objects that had the old meaning when the cluster reached generation 15.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Legacy {
    pools: BTreeMap<PoolId, Switches>,
    regions: BTreeMap<RegionId, Switches>,
    /// Whether an observer has received this value. A feed below generation 16 may lack it.
    #[serde(skip)]
    pub(crate) is_from_feed: bool,
}

/// The objects that have the old meaning at one revision.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OldSettings {
    /// Pools in which `partial_weight` acts only between equally ranked regions, and each address behind a host name
    /// counts as an endpoint.
    pub pools: BTreeSet<PoolId>,
    /// Regions whose `limits.connections` counts backend connections instead of client connections.
    pub regions: BTreeSet<RegionId>,
}

impl OldSettings {
    /// Returns all objects of `config` that use a setting whose meaning changed.
    pub fn affected_in(config: &Config) -> Self {
        let pools = config.pools.values().filter(|pool| pool.partial_weight);
        let regions = config
            .regions
            .values()
            .filter(|region| region.limits.is_some_and(|limits| limits.connections.is_some()));
        Self {
            pools: pools
                .map(|pool| pool.id.clone())
                .chain(pools_that_count_addresses(config))
                .collect(),
            regions: regions.map(|region| region.id.clone()).collect(),
        }
    }

    /// Returns the objects that are not in `other`.
    #[must_use]
    pub fn without(&self, other: &Self) -> Self {
        Self { pools: &self.pools - &other.pools, regions: &self.regions - &other.regions }
    }

    /// Returns the objects that are also in `other`.
    #[must_use]
    pub fn common(&self, other: &Self) -> Self {
        Self { pools: &self.pools & &other.pools, regions: &self.regions & &other.regions }
    }
}

impl Legacy {
    fn new(old: OldSettings) -> Self {
        Self {
            pools: old.pools.into_iter().map(|id| (id, Switches::default())).collect(),
            regions: old.regions.into_iter().map(|id| (id, Switches::default())).collect(),
            is_from_feed: false,
        }
    }

    pub(crate) fn from_feed(old: OldSettings) -> Self {
        Self { is_from_feed: true, ..Self::new(old) }
    }

    fn old_settings(&self) -> OldSettings {
        OldSettings { pools: old_keys(&self.pools), regions: old_keys(&self.regions) }
    }
}

fn old_keys<K: Ord + Clone>(objects: &BTreeMap<K, Switches>) -> BTreeSet<K> {
    objects.iter().filter(|(_, switches)| switches.is_old()).map(|(id, _)| id.clone()).collect()
}

fn limits_of(config: &Config, region: &RegionId) -> Option<LoadLimits> {
    config.regions.get(region)?.limits
}

impl State {
    /// Returns whether `partial_weight` of a pool only scales the rounded weight between equally ranked regions,
    /// instead of multiplying the traffic dial.
    pub fn keeps_old_partial_weight(&self, pool: &PoolId) -> bool {
        self.is_old_pool(pool)
    }

    /// Returns whether each address behind a host name of a pool counts as an endpoint.
    pub fn counts_each_address(&self, pool: &PoolId) -> bool {
        self.is_old_pool(pool)
    }

    fn is_old_pool(&self, pool: &PoolId) -> bool {
        self.legacy.pools.get(pool).is_some_and(Switches::is_old)
    }

    /// Returns whether `limits.connections` of a region counts backend connections instead of client connections.
    pub fn counts_backend_connections(&self, region: &RegionId) -> bool {
        self.legacy.regions.get(region).is_some_and(Switches::is_old)
    }

    /// Returns the objects that get the new meaning with their next edit.
    pub fn old_settings(&self) -> OldSettings {
        self.legacy.old_settings()
    }

    /// Returns the result of [`Self::old_settings`] once the configuration `next` is applied. `past` is the undo or
    /// rollback that produces `next`.
    pub fn old_settings_after(
        &self,
        next: &Arc<Config>,
        past: Option<RevertTarget>,
    ) -> OldSettings {
        let mut after = Self { config: Arc::clone(next), index: self.index + 1, ..self.clone() };
        after.switch_meanings(&self.config, past);
        after.old_settings()
    }

    /// Records the objects that keep the old meaning. Called before the generation is raised to `to`.
    pub(crate) fn raise_meanings(&mut self, to: Generation) {
        let is_recorded = self.has(OldFeature::NewMeanings) || self.legacy.is_from_feed;
        if to.has(Feature::NewMeaningsOnly) {
            self.legacy = Arc::default();
        } else if to.has(OldFeature::NewMeanings) && !is_recorded {
            self.legacy = Arc::new(Legacy::new(OldSettings::affected_in(&self.config)));
        }
    }

    /// Updates the meaning of the objects that differ from the configuration `before`. `past` is the undo or rollback
    /// that produced the current configuration.
    pub(crate) fn switch_meanings(&mut self, before: &Config, past: Option<RevertTarget>) {
        if self.legacy.pools.is_empty() && self.legacy.regions.is_empty() {
            return;
        }
        let (config, now, oldest) = (&self.config, self.revision(), self.applied.since());
        let keeps = |switches: &mut Switches, is_edited: bool| {
            if is_edited {
                switches.record_edit(now, past);
            }
            switches.forget_until(oldest)
        };
        let mut next = Legacy::clone(&self.legacy);
        next.pools
            .retain(|id, switches| keeps(switches, before.pools.get(id) != config.pools.get(id)));
        next.regions
            .retain(|id, switches| keeps(switches, limits_of(before, id) != limits_of(config, id)));
        if next != *self.legacy {
            self.legacy = Arc::new(next);
        }
    }

    /// Returns the objects with the old meaning for the feed. Returns `None` for the state of an observer whose feed had
    /// none, because its checksum must stay the same.
    pub(crate) fn old_settings_for_feed(&self) -> Option<OldSettings> {
        let has_object = self.legacy.is_from_feed || self.generation != Generation::default();
        has_object.then(|| self.old_settings())
    }
}

#[cfg(test)]
mod tests;
