//! Keeps the failovers that followed an apply when that apply is undone or rolled back, and chosen sites always.
//!
//! The regions that await failback are stored by pool and region. The restored configuration can have other IDs or
//! another failover order, under which these entries would let clients return to a site with stale data.

use crate::{ActiveSite, Feature, State, SwitchCause};
use gslb_model::{Endpoint, Failover, Pool, PoolId, RegionId, SteeredName};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl State {
    /// Returns whether a pool of a name has failed over or back since `since_ms`.
    pub fn has_switched_since(&self, name: &SteeredName, since_ms: u64) -> bool {
        let site = self.active_sites.get(&name.pool).filter(|site| site.since_ms >= since_ms);
        let mut keys = self.config.pools_of(name).flat_map(|pool| keys(pool));
        site.is_some_and(|site| site.cause == SwitchCause::Failure)
            || keys.any(|key| {
                let settled_ms = self.settled_failovers.get(&key).map(|settled| settled.at_ms);
                self.awaiting_failback.get(&key).copied().max(settled_ms) >= Some(since_ms)
            })
    }

    /// Makes regions await failback, so that the names that failed over since `since_ms` keep the active regions that
    /// they have in `before`.
    pub(crate) fn keep_failovers_since(&mut self, before: &Self, since_ms: u64) {
        if !self.has(Feature::KeptFailovers) || before.active_sites.is_empty() {
            return;
        }
        let (mut waiting, mut in_use) = (BTreeMap::new(), BTreeSet::new());
        for name in self.config.names.values() {
            let old = before.config.names.get(&name.name).into_iter();
            let old = old.flat_map(|old| before.manual_pools(old));
            for ((old_pool, old_order), (pool, order)) in old
                .zip(self.manual_pools(name))
                .filter(|((it, _), _)| before.chosen_site(&it.id).is_none())
            {
                let awaits = |region: &RegionId| before.awaits_failback(&old_pool.id, region);
                let active = before.active_regions(old_pool, old_order);
                let active = counterparts(old_pool, pool, |region| active.contains(&region));
                let key = |region: &RegionId| (pool.id.clone(), region.clone());
                in_use.extend(active.iter().copied().map(key));
                let failed = before
                    .active_sites
                    .get(&old_pool.id)
                    .filter(|it| it.cause == SwitchCause::Failure);
                let last_ms = keys(old_pool)
                    .filter_map(|key| before.awaiting_failback.get(&key))
                    .chain(failed.map(|it| &it.since_ms))
                    .max();
                if let Some(at_ms) =
                    last_ms.filter(|at_ms| **at_ms >= since_ms && !active.is_empty())
                {
                    let tiers = order.tiers.iter().map(|tier| &tier.regions);
                    let earlier =
                        tiers.take_while(|tier| !tier.iter().any(|id| active.contains(id)));
                    let left = earlier.flatten().chain(counterparts(old_pool, pool, awaits));
                    waiting.extend(left.map(|region| (key(region), *at_ms)));
                }
            }
        }
        // Names share the entries of their pool, so an entry must not move the clients of another name.
        waiting.retain(|key, _| !in_use.contains(key) && self.can_await_failback(&key.0, &key.1));
        for (key, at_ms) in waiting {
            self.awaiting_failback_mut().entry(key).or_insert(at_ms);
        }
    }

    /// Lets the chosen sites in `before`, and the regions that wait beside them, follow their names to new IDs.
    pub(crate) fn keep_chosen_sites(&mut self, before: &Self) {
        let (config, sites) = (Arc::clone(&self.config), before.chosen_sites());
        for name in config.names.values().take_while(|_| !sites.is_empty()) {
            let old = before
                .config
                .names
                .get(&name.name)
                .filter(|it| before.config.manual_order(it).is_some());
            let old = old.and_then(|it| before.config.pools.get(&it.pool).zip(sites.get(&it.pool)));
            let Some(((old, site), pool)) = old.zip(config.pools.get(&name.pool)) else { continue };
            // A name that joins the pool of other names adopts their site.
            if old == pool || (old.id != pool.id && before.active_sites.contains_key(&pool.id)) {
                continue;
            }
            let renamed = |id: &RegionId| {
                let all = counterparts(old, pool, |it| it == id);
                all.get(id)
                    .or(all.first())
                    .filter(|it| **it == id || !old.reaches(it))
                    .copied()
                    .cloned()
            };
            let chosen = site.chosen.as_ref().and_then(renamed);
            self.active_sites_mut().insert(pool.id.clone(), ActiveSite { chosen, ..site.clone() });
            let waiting = keys(old).filter_map(|key| {
                Some(((pool.id.clone(), renamed(&key.1)?), *before.awaiting_failback.get(&key)?))
            });
            self.awaiting_failback_mut().extend(waiting);
        }
    }

    /// Restores the chosen sites and the waiting regions that an apply dropped at `dropped_ms`. `before` is the state
    /// before the undo of that apply.
    pub(crate) fn restore_failovers(
        &mut self,
        before: &Self,
        sites: &BTreeMap<PoolId, ActiveSite>,
        waiting: &BTreeMap<(PoolId, RegionId), u64>,
        dropped_ms: u64,
    ) {
        if sites.is_empty() && waiting.is_empty() {
            return;
        }

        // A later failover or failback decides the active site.
        let config = Arc::clone(&self.config);
        let mut switched = BTreeSet::new();
        for old in
            before.config.names.values().filter(|old| before.has_switched_since(old, dropped_ms))
        {
            if let Some(name) = config.names.get(&old.name) {
                switched.extend(name.pool_ids());
            }
        }

        for (pool, site) in sites {
            let is_restored =
                self.has_manual_failback(pool) && !before.active_sites.contains_key(pool);
            if site.chosen.is_some() && is_restored && !switched.contains(pool) {
                self.active_sites_mut().insert(pool.clone(), site.clone());
            }
        }
        for ((pool, region), at_ms) in waiting {
            if !self.can_await_failback(pool, region) || switched.contains(pool) {
                continue;
            }
            if let Some(site) = sites.get(pool) {
                self.active_sites_mut().insert(pool.clone(), site.clone());
            }
            self.awaiting_failback_mut().insert((pool.clone(), region.clone()), *at_ms);
        }
    }

    /// Returns the pool of each group of a name with manual failback. Such a group has only one pool.
    fn manual_pools<'s>(&'s self, name: &'s SteeredName) -> Vec<(&'s Pool, &'s Failover)> {
        let Some(order) = self.config.manual_order(name) else { return Vec::new() };
        let ids = name.pools_by_group().into_iter().flatten();
        ids.filter_map(|id| Some((&**self.config.pools.get(id)?, order))).collect()
    }
}

fn keys(pool: &Pool) -> impl Iterator<Item = (PoolId, RegionId)> {
    pool.regions().into_iter().map(|region| (pool.id.clone(), region.clone()))
}

/// Returns the regions of `new` that have the ID or a target of a selected region of `old`.
fn counterparts<'p>(
    old: &Pool,
    new: &'p Pool,
    is_selected: impl Fn(&RegionId) -> bool,
) -> BTreeSet<&'p RegionId> {
    let selected = old.endpoints.iter().filter(|it| is_selected(&it.region));
    let targets = BTreeSet::from_iter(selected.map(|it| &it.target));
    let is_same = |it: &&Endpoint| is_selected(&it.region) || targets.contains(&it.target);
    new.endpoints.iter().filter(is_same).map(|it| &it.region).collect()
}
