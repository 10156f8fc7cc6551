//! The active site of the names with manual failback. One decision covers all linked pools.
//!
//! ```text
//! active --[fails, and another region works in every pool]--> that region is active; the earlier ones await failback
//!    `--[all regions fail]--> Total --[another region recovers first]--> Recovering --[time is up]--^
//! ```
//!
//! The answers read the decision from `State::awaiting_failback`, which has the same regions for each linked pool,
//! and from the region that a switchover has chosen. `single_site` has stricter rules for a failure.
//! A node reports a failure of the active site only after it has probed the standbys again.

use super::linked_pools::{LinkedPools, Regions, Waiting, has_region};
use crate::formats::optional;
use crate::sites::LocalFailover;
use crate::{Feature, State};
use gslb_model::{Failover, Pool, PoolId, RegionId, SteeredName, differing};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActiveSite {
    /// The active regions under all failover orders of the linked pools.
    pub regions: BTreeSet<RegionId>,
    /// The time of the last change of `regions`, in ms of cluster time.
    pub since_ms: u64,
    pub cause: SwitchCause,
    /// Set while a switch is impossible or has to wait.
    pub outage: Option<Outage>,
    /// The region that precedes the failover order since a switchover. With `single_site`, this is the active region.
    #[serde(with = "optional")]
    pub chosen: Option<RegionId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SwitchCause {
    Configuration,
    Failure,
    Failback,
    Upgrade,
    Switchover,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outage {
    Total,
    /// Another region has recovered, but gets no clients before this cluster time.
    Recovering {
        until_ms: u64,
    },
    /// Like `Recovering`, but ends as soon as the nodes that reach the standby find the active site down.
    Contested {
        until_ms: u64,
    },
    /// The committed health may be outdated, and causes no switch before this cluster time.
    Unverified {
        until_ms: u64,
    },
}

impl ActiveSite {
    pub fn recovery_ends_ms(&self) -> Option<u64> {
        match self.outage? {
            Outage::Total => None,
            Outage::Recovering { until_ms }
            | Outage::Contested { until_ms }
            | Outage::Unverified { until_ms } => Some(until_ms),
        }
    }
}

impl State {
    /// Returns the active regions of a name, or `None` if it has no manual failback.
    pub fn active_regions_of(&self, name: &SteeredName) -> Option<Vec<&RegionId>> {
        let order = self.config.manual_order(name)?;
        Some(self.active_regions(self.config.pools.get(&name.pool)?, order))
    }

    /// Returns the other pools that a failback of this pool switches, because they share its active site.
    pub fn pools_linked_to(&self, pool: &PoolId) -> Vec<&PoolId> {
        let linked = self.has(Feature::ActiveSites).then(|| self.linked_pools(pool).pools);
        linked.into_iter().flatten().map(|it| &it.id).filter(|id| *id != pool).collect()
    }

    /// Returns the active regions of a pool. Drains are ignored, because they end.
    pub(crate) fn active_regions<'s>(&'s self, pool: &'s Pool, order: &Failover) -> Regions<'s> {
        let alone = LinkedPools::new(self, vec![pool]);
        alone.active(order, &alone.waiting_in(pool)).1
    }

    /// Returns the active regions of a pool under all its failover orders.
    pub(crate) fn active_regions_in<'s>(&'s self, pool: &'s Pool) -> Regions<'s> {
        super::manual_failback::manual_failovers(&self.config, &pool.id)
            .flat_map(|order| self.active_regions(pool, order))
            .collect()
    }

    /// Returns whether a region gets no clients of names with manual failback, while their active site may recover.
    pub fn is_held_back(&self, pool: &PoolId, region: &RegionId) -> bool {
        let site = self.active_sites.get(pool).filter(|site| {
            matches!(site.outage, Some(Outage::Recovering { .. } | Outage::Contested { .. }))
        });
        site.is_some_and(|site| !site.regions.contains(region))
    }

    /// Derives the active sites from the regions that await failback. If a standby is already down in a pool that has not
    /// failed over, that failure must not return the clients of the other pools.
    pub(crate) fn derive_active_sites(&mut self) {
        let config = Arc::clone(&self.config);
        let (mut done, mut down) = (BTreeSet::new(), Vec::new());
        for id in config.pools.keys() {
            let group = (!done.contains(id)).then(|| self.linked_pools(id));
            let Some(linked) = group.filter(|it| it.pools.len() > 1) else { continue };
            let common = linked.all_active(&linked.waiting());
            let mut active = BTreeMap::new();
            for pool in &linked.pools {
                done.insert(&pool.id);
                let own = active
                    .entry(linked.waiting_in(pool))
                    .or_insert_with_key(|it| linked.all_active(it));
                let new = pool
                    .endpoints
                    .iter()
                    .filter(|it| common.contains(&it.region) && !own.contains(&it.region));
                down.extend(new.map(|it| it.id.clone()).filter(|id| !self.health.is_up(id)));
            }
        }
        Arc::make_mut(&mut self.failed_while_out).extend(down);
        self.update_active_sites(config.pools.keys(), SwitchCause::Upgrade);
    }

    /// Records the sites that uncommitted failovers have made active. Health is ignored, because it may be outdated.
    pub(crate) fn follow_failovers(&mut self, failovers: &[LocalFailover]) {
        let (mut done, mut sites) = (BTreeSet::new(), Arc::clone(&self.active_sites));
        for LocalFailover { key: (pool, _), at_ms, .. } in failovers {
            let Some(known) = sites.get(pool).filter(|_| !done.contains(pool)) else { continue };
            let linked = self.linked_pools(pool);
            let regions = linked.all_active(&linked.waiting());
            done.extend(linked.pools.iter().map(|it| &it.id));
            if known.regions != regions {
                let site = ActiveSite {
                    chosen: known.chosen.clone(),
                    regions,
                    since_ms: *at_ms,
                    cause: SwitchCause::Failure,
                    outage: None,
                };
                Arc::make_mut(&mut sites)
                    .extend(linked.pools.iter().map(|it| (it.id.clone(), site.clone())));
            }
        }
        self.active_sites = sites;
    }

    /// Reverts the decisions about active sites since `before`, and returns their pools.
    pub(crate) fn revert_switches(&mut self, before: &Self) -> Vec<PoolId> {
        let pools = Vec::from_iter(
            differing(&before.active_sites, &self.active_sites).into_iter().cloned(),
        );
        if !pools.is_empty() {
            self.active_sites = Arc::clone(&before.active_sites);
            self.awaiting_failback = Arc::clone(&before.awaiting_failback);
        }
        pools
    }

    /// Delays the decisions since `before` until the nodes have had time to report.
    pub(crate) fn postpone_switches(&mut self, before: &Self) {
        let pools = self.revert_switches(before);
        for pool in pools.iter().filter_map(|id| before.config.pools.get(id)) {
            let behind =
                pool.regions().into_iter().flat_map(|id| before.endpoints_behind(pool, id));
            let until_ms =
                self.time_ms + behind.map(|(it, _)| before.recovery_ms(it)).max().unwrap_or(0);
            Arc::make_mut(&mut self.active_sites)
                .entry(pool.id.clone())
                .and_modify(|it| it.outage = Some(Outage::Unverified { until_ms }));
        }
        self.update_active_sites(&pools, SwitchCause::Failure);
    }

    pub(crate) fn finish_recoveries(&mut self) {
        let (sites, now_ms) = (Arc::clone(&self.active_sites), self.time_ms);
        let due =
            sites.iter().filter(|(_, site)| site.recovery_ends_ms().is_some_and(|at| at <= now_ms));
        self.update_active_sites(due.map(|(id, _)| id), SwitchCause::Failure);
    }

    /// Decides the active sites of these pools. `cause` is recorded if the caller has already changed a site.
    pub(crate) fn update_active_sites<'p>(
        &mut self,
        pools: impl IntoIterator<Item = &'p PoolId>,
        cause: SwitchCause,
    ) {
        let mut done = BTreeSet::new();
        for pool in pools {
            if !done.contains(pool) {
                done.extend(self.update_active_site(pool, cause));
            }
        }
    }

    /// Decides one active site, and returns its pools.
    fn update_active_site(&mut self, pool: &PoolId, cause: SwitchCause) -> Vec<PoolId> {
        if !self.has(Feature::ActiveSites) || !self.has_manual_failback(pool) {
            return Vec::new();
        }
        let pools = Vec::from_iter(self.linked_pools(pool).pools.iter().map(|it| it.id.clone()));
        pools.iter().for_each(|id| self.commit_confirmed_failures(id));
        let mut linked = self.linked_pools(pool);
        let mut waiting = linked.waiting();
        let before = linked.all_active(&waiting);
        let outages = linked.decide(&before, &mut waiting);
        let regions = linked.all_active(&waiting);
        let same = linked
            .pools
            .iter()
            .filter_map(|it| self.active_sites.get(&it.id))
            .find(|it| it.regions == regions);
        let (since_ms, cause) = match (same, waiting.values().max()) {
            (Some(known), _) => (known.since_ms, known.cause),
            _ if regions != before => (self.time_ms, SwitchCause::Failure),
            (_, Some(at_ms)) if cause == SwitchCause::Upgrade => (*at_ms, SwitchCause::Failure),
            _ => (self.time_ms, cause),
        };
        let (mut flags, mut sites) = (Vec::new(), Vec::new());
        for (pool, outage) in linked.pools.iter().zip(outages) {
            sites.push((
                pool.id.clone(),
                ActiveSite {
                    regions: regions.clone(),
                    since_ms,
                    cause,
                    outage,
                    chosen: linked.chosen.cloned(),
                },
            ));
            let own = pool.regions().into_iter().filter(|id| self.can_await_failback(&pool.id, id));
            flags.extend(own.map(|id| ((pool.id.clone(), id.clone()), waiting.get(id).copied())));
        }
        for (key, at_ms) in flags {
            match at_ms {
                _ if at_ms.is_some() == self.awaiting_failback.contains_key(&key) => None,
                Some(at_ms) => Arc::make_mut(&mut self.awaiting_failback).insert(key, at_ms),
                None => Arc::make_mut(&mut self.awaiting_failback).remove(&key),
            };
        }
        if sites.iter().any(|(id, site)| self.active_sites.get(id) != Some(site)) {
            Arc::make_mut(&mut self.active_sites).extend(sites);
        }
        pools
    }

    fn outage_of(&self, pool: &Pool, active: &BTreeSet<RegionId>) -> Option<Outage> {
        let is_failing = |id| {
            self.site(pool, id).is_held_up()
                || self.site(pool, id).has_failed()
                || (self.site(pool, id).is_up() && self.site(pool, id).has_lost_ipv4())
        };
        if pool.regions().len() > 1 && pool.regions().into_iter().all(is_failing) {
            return Some(Outage::Total);
        }
        let until_ms = match self.active_sites.get(&pool.id)?.outage? {
            Outage::Contested { .. } => return None,
            wait @ Outage::Unverified { until_ms } => {
                return (until_ms > self.time_ms).then_some(wait);
            }
            Outage::Recovering { until_ms } => until_ms,
            Outage::Total => {
                let behind = active.iter().flat_map(|id| self.endpoints_behind(pool, id));
                self.time_ms.saturating_add(behind.map(|(pool, _)| self.recovery_ms(pool)).max()?)
            }
        };
        let is_waiting = until_ms > self.time_ms
            && active.iter().any(|id| self.site(pool, id).has_failed())
            && !pool.endpoints.iter().any(|it| self.is_forced_up(pool, it));
        is_waiting.then_some(Outage::Recovering { until_ms })
    }
}

impl<'s> LinkedPools<'s> {
    /// Updates the chosen region and the regions that wait. Returns the outage of each pool.
    fn decide(
        &mut self,
        active: &BTreeSet<RegionId>,
        waiting: &mut Waiting<'s>,
    ) -> Vec<Option<Outage>> {
        if self.is_single_site() {
            self.chosen = self.state.config.regions.keys().find(|id| active.contains(*id));
            waiting.retain(|id, _| !active.contains(*id));
        } else if let Some(chosen) = self.chosen.take() {
            // A switchover ends once the failover order has the same effect.
            let is_first = |order| self.active(order, &Waiting::new()).1.contains(&chosen);
            let exists = self.pools.iter().any(|it| has_region(it, chosen));
            self.chosen =
                Some(chosen).filter(|_| exists && !self.orders().into_iter().all(is_first));
        }
        let mut outages =
            Vec::from_iter(self.pools.iter().map(|pool| self.state.outage_of(pool, active)));
        if outages.iter().all(Option::is_none) {
            let (mut after, mut next) = (self.clone(), waiting.clone());
            match self.is_single_site() {
                true => after.replace_failed_site(&mut next),
                false => {
                    self.orders().into_iter().for_each(|order| self.fail_over(order, &mut next))
                }
            }
            match self.contested_until_ms(active, &after.all_active(&next)) {
                Some(until_ms) if next != *waiting => {
                    outages.fill(Some(Outage::Contested { until_ms }))
                }
                _ => (*self, *waiting) = (after, next),
            }
        }
        outages
    }

    /// Returns the regions that wait in any pool. If the pools disagree, the last of their active sites wins.
    pub(super) fn waiting(&self) -> Waiting<'s> {
        let each = BTreeSet::from_iter(self.pools.iter().map(|pool| self.waiting_in(pool)));
        let mut all = Waiting::from_iter(each.iter().flat_map(Waiting::clone));
        for order in self.orders().into_iter().filter(|_| each.len() > 1) {
            let (_, last) =
                each.iter().map(|own| self.active(order, own)).max().unwrap_or_default();
            let is_shared = |id| self.pools.iter().all(|pool| has_region(pool, id));
            if last.iter().all(|id| all.contains_key(id) && is_shared(id)) {
                all.retain(|id, _| !last.contains(id));
            }
        }
        all
    }

    fn all_active(&self, waiting: &Waiting<'_>) -> BTreeSet<RegionId> {
        self.orders().into_iter().flat_map(|order| self.active(order, waiting).1).cloned().collect()
    }

    /// Returns the time until which a switch waits, because it depends on the votes of nodes that find the standby down
    /// too. Their check may be broken everywhere, or they have yet to see both sites recover.
    fn contested_until_ms(
        &self,
        from: &BTreeSet<RegionId>,
        to: &BTreeSet<RegionId>,
    ) -> Option<u64> {
        let state = self.state;
        let behind = |id| self.pools.iter().flat_map(move |pool| state.endpoints_behind(pool, id));
        let standbys = to
            .difference(from)
            .flat_map(behind)
            .filter(|(_, it)| state.health.is_up(&it.id) && !state.held.contains_key(&it.id));
        let votes = standbys.flat_map(|(_, it)| state.live_votes(&it.id));
        let doubters =
            BTreeSet::from_iter(votes.filter(|(_, vote)| !vote.up).map(|(node, _)| node));
        if doubters.is_empty() || !state.has(Feature::ContestedSwitches) {
            return None;
        }
        let mut window_ms = None;
        for (pool, it) in
            from.difference(to).flat_map(behind).filter(|(_, it)| !state.health.is_up(&it.id))
        {
            let others = || {
                state
                    .votes_and_abstentions(&it.id)
                    .filter(|(node, vote)| !doubters.contains(node) && !vote.is_old)
            };
            if others().any(|(_, vote)| vote.up)
                && state.decide(&it.id, state.monitor_of(&it.id)?, others()) != Some(false)
            {
                window_ms = window_ms.max(Some(state.window_ms(pool)));
            }
        }
        let known =
            self.pools.iter().find_map(|it| state.active_sites.get(&it.id)?.recovery_ends_ms());
        Some(known.unwrap_or(state.time_ms + window_ms?)).filter(|at_ms| *at_ms > state.time_ms)
    }

    /// Lets the failed regions wait, if another region can take their clients.
    fn fail_over(&self, order: &Failover, waiting: &mut Waiting<'s>) {
        let (state, tiers, (_, active)) =
            (self.state, self.tiers(order), self.active(order, waiting));
        let has_failed = |id: &RegionId| self.has_failed(id);
        let must_switch = active.iter().all(|id| has_failed(id));
        // A pool without the new region would keep its clients on the old one.
        let stays = |pool: &Pool, id| {
            !has_region(pool, id) && active.iter().any(|it| state.site(pool, it).is_up())
        };
        let takes = |id| {
            self.works(id)
                && (active.contains(&id) || !self.pools.iter().any(|pool| stays(pool, id)))
        };
        let ranked =
            tiers.iter().enumerate().flat_map(|(at, tier)| tier.iter().map(move |id| (at, *id)));
        let options = ranked
            .clone()
            .filter(|(_, id)| takes(id))
            .map(|(at, id)| (waiting.contains_key(id), self.is_turned_off(id), at));
        let Some((returns, _, next)) =
            options.min().filter(|(returns, ..)| must_switch || !returns)
        else {
            return;
        };
        let in_use = self.all_active(waiting);
        for (at, id) in ranked.filter(|(at, id)| *at <= next && order.regions().any(|it| it == *id))
        {
            // A region that was passed over must not take the clients when its drain ends.
            if has_failed(id) || (must_switch && at < next && !in_use.contains(id)) {
                waiting.entry(id).or_insert(state.time_ms);
            } else if returns && at == next && takes(id) {
                waiting.remove(id);
            }
        }
    }
}
