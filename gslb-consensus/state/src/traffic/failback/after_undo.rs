//! Keeps the failovers that followed an apply when that apply is undone or rolled back, and chosen sites always.
//!
//! The regions that await failback are stored by pool and region. The restored configuration can have other IDs or
//! another failover order, under which these entries would let clients return to a site with stale data.

use crate::{ActiveSite, OldFeature, State, SwitchCause};
use gslb_model::{Failover, Pool, PoolId, RegionId, SteeredName};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A pool of a name with manual failback, together with the failover order of that name.
#[derive(Clone, Copy)]
struct ManualPool<'s> {
    pool: &'s Pool,
    order: &'s Failover,
}

/// The failovers that an undo keeps, by the IDs of the restored configuration.
#[derive(Default)]
struct KeptFailovers {
    /// The sites that clients have left, each with the time of the failover in ms of cluster time.
    left: BTreeMap<(PoolId, RegionId), u64>,
    /// The sites that were active before the undo, whether or not their names have failed over.
    in_use: BTreeSet<(PoolId, RegionId)>,
}

impl KeptFailovers {
    /// Adds the active regions of `old`, which is a pool of the state `before`, under their IDs in `restored`. If `old`
    /// has failed over since `since_ms`, also adds the regions that must wait for the clients to stay there.
    fn add(
        &mut self,
        before: &State,
        old: ManualPool<'_>,
        restored: ManualPool<'_>,
        since_ms: u64,
    ) {
        let old_active = before.active_regions(old.pool, old.order);
        let active = counterparts(old.pool, restored.pool, |region| old_active.contains(&region));
        for region in &active {
            self.in_use.insert(site_key(restored.pool, region));
        }

        let Some(failover_ms) = before.last_failover_ms(old.pool) else { return };
        if failover_ms < since_ms || active.is_empty() {
            return;
        }

        // The restored order would return the clients to any tier before the active one.
        for tier in &restored.order.tiers {
            if tier.regions.iter().any(|region| active.contains(region)) {
                break;
            }
            for region in &tier.regions {
                self.left.insert(site_key(restored.pool, region), failover_ms);
            }
        }

        // The regions that already wait keep waiting, wherever the restored order has them.
        let waiting = counterparts(old.pool, restored.pool, |region| {
            before.awaits_failback(&old.pool.id, region)
        });
        for region in waiting {
            self.left.insert(site_key(restored.pool, region), failover_ms);
        }
    }
}

impl State {
    /// Returns whether a pool of a name has failed over or back since `since_ms`.
    pub fn has_switched_since(&self, name: &SteeredName, since_ms: u64) -> bool {
        if let Some(site) = self.active_sites.get(&name.pool)
            && site.cause == SwitchCause::Failure
            && site.since_ms >= since_ms
        {
            return true;
        }

        let mut keys = self.config.pools_of(name).flat_map(|pool| site_keys(pool));
        keys.any(|key| {
            self.awaiting_failback.get(&key).is_some_and(|left_ms| *left_ms >= since_ms)
                || self.settled_failovers.get(&key).is_some_and(|settled| settled.at_ms >= since_ms)
        })
    }

    /// Returns the time of a pool's last failover. Returns `None` if no region awaits failback, and no failure has
    /// caused the last switch.
    fn last_failover_ms(&self, pool: &Pool) -> Option<u64> {
        let last_left_ms =
            site_keys(pool).filter_map(|key| self.awaiting_failback.get(&key).copied()).max();
        match self.active_sites.get(&pool.id) {
            Some(site) if site.cause == SwitchCause::Failure => {
                last_left_ms.max(Some(site.since_ms))
            }
            _ => last_left_ms,
        }
    }

    /// Makes regions await failback, so that the names that failed over since `since_ms` keep the active regions that
    /// they have in `before`.
    pub(crate) fn keep_failovers_since(&mut self, before: &Self, since_ms: u64) {
        if !self.has(OldFeature::KeptFailovers) || before.active_sites.is_empty() {
            return;
        }

        // The pools of a name are paired by position, because their IDs may differ.
        let mut kept = KeptFailovers::default();
        for name in self.config.names.values() {
            let Some(old_name) = before.config.names.get(&name.name) else { continue };
            for (old, restored) in
                before.manual_pools(old_name).into_iter().zip(self.manual_pools(name))
            {
                // `keep_chosen_sites` handles the pools with a chosen site.
                if before.chosen_site(&old.pool.id).is_none() {
                    kept.add(before, old, restored, since_ms);
                }
            }
        }

        // Names share the entries of their pool, so an entry must not move the clients of another name.
        for (key, at_ms) in kept.left {
            let (pool, region) = &key;
            if !kept.in_use.contains(&key) && self.can_await_failback(pool, region) {
                self.awaiting_failback_mut().entry(key).or_insert(at_ms);
            }
        }
    }

    /// Lets the chosen sites in `before`, and the regions that wait beside them, follow their names to new IDs.
    pub(crate) fn keep_chosen_sites(&mut self, before: &Self) {
        let chosen_sites = before.chosen_sites();
        if chosen_sites.is_empty() {
            return;
        }

        let config = Arc::clone(&self.config);
        for name in config.names.values() {
            let Some(old_name) = before.config.names.get(&name.name) else { continue };
            if before.config.manual_order(old_name).is_none() {
                continue;
            }
            let Some(site) = chosen_sites.get(&old_name.pool) else { continue };
            let Some(old_pool) = before.config.pools.get(&old_name.pool) else { continue };
            let Some(new_pool) = config.pools.get(&name.pool) else { continue };

            // A name that joins the pool of other names adopts their site.
            let joins_other_names =
                old_pool.id != new_pool.id && before.active_sites.contains_key(&new_pool.id);
            if old_pool != new_pool && !joins_other_names {
                self.carry_over_site(before, site, old_pool, new_pool);
            }
        }
    }

    /// Gives the pool `new` the chosen `site` and the waiting regions that the pool `old` has in `before`.
    fn carry_over_site(&mut self, before: &Self, site: &ActiveSite, old: &Pool, new: &Pool) {
        let chosen = site.chosen.as_ref().and_then(|region| renamed_region(old, new, region));
        let site = ActiveSite { chosen: chosen.cloned(), ..site.clone() };
        self.active_sites_mut().insert(new.id.clone(), site);

        let mut waiting = Vec::new();
        for region in old.regions() {
            if let Some(left_ms) = before.awaiting_failback.get(&site_key(old, region))
                && let Some(renamed) = renamed_region(old, new, region)
            {
                waiting.push((site_key(new, renamed), *left_ms));
            }
        }
        self.awaiting_failback_mut().extend(waiting);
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
        for old_name in before.config.names.values() {
            if before.has_switched_since(old_name, dropped_ms)
                && let Some(name) = config.names.get(&old_name.name)
            {
                switched.extend(name.pool_ids());
            }
        }

        // A chosen site returns to a pool that regains manual failback through the undo.
        for (pool, site) in sites {
            let is_restored =
                self.has_manual_failback(pool) && !before.active_sites.contains_key(pool);
            if site.chosen.is_some() && is_restored && !switched.contains(pool) {
                self.active_sites_mut().insert(pool.clone(), site.clone());
            }
        }

        // A region that waits again is restored together with the active site of its pool, chosen or not.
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
    fn manual_pools<'s>(&'s self, name: &'s SteeredName) -> Vec<ManualPool<'s>> {
        let Some(order) = self.config.manual_order(name) else { return Vec::new() };
        let ids = name.pools_by_group().into_iter().flatten();
        let pools = ids.filter_map(|id| self.config.pools.get(id));
        pools.map(|pool| ManualPool { pool, order }).collect()
    }
}

/// Returns the key of a site in the tables of manual failback.
fn site_key(pool: &Pool, region: &RegionId) -> (PoolId, RegionId) {
    (pool.id.clone(), region.clone())
}

fn site_keys(pool: &Pool) -> impl Iterator<Item = (PoolId, RegionId)> {
    pool.regions().into_iter().map(|region| site_key(pool, region))
}

/// Returns the ID that a region of `old` has in `new`: the same ID, or else the first region with one of its targets.
/// Returns `None` if `new` has neither, or if that first region already exists in `old` and so is no new name.
fn renamed_region<'p>(old: &Pool, new: &'p Pool, region: &RegionId) -> Option<&'p RegionId> {
    let candidates = counterparts(old, new, |other| other == region);
    if let Some(&same) = candidates.get(region) {
        return Some(same);
    }

    let first = *candidates.first()?;
    if old.reaches(first) { None } else { Some(first) }
}

/// Returns the regions of `new` that have the ID or a target of a selected region of `old`.
fn counterparts<'p>(
    old: &Pool,
    new: &'p Pool,
    is_selected: impl Fn(&RegionId) -> bool,
) -> BTreeSet<&'p RegionId> {
    let selected = old.endpoints.iter().filter(|endpoint| is_selected(&endpoint.region));
    let targets: BTreeSet<_> = selected.map(|endpoint| &endpoint.target).collect();

    new.endpoints
        .iter()
        .filter(|endpoint| is_selected(&endpoint.region) || targets.contains(&endpoint.target))
        .map(|endpoint| &endpoint.region)
        .collect()
}
