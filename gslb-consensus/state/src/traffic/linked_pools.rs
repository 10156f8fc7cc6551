//! The pools that switch sites together, because names with manual failback link them.

use super::manual_failback::{manual_failovers, tiers_of};
use crate::{Feature, State};
use gslb_model::{EndpointId, Failover, Pool, PoolId, RegionId};
use std::collections::{BTreeMap, BTreeSet};

pub(super) type Regions<'s> = Vec<&'s RegionId>;

/// The regions that await failback, each with the time of its failover.
pub(super) type Waiting<'s> = BTreeMap<&'s RegionId, u64>;

/// The pools and regions whose manual failover depends on each endpoint.
pub type ManualSites = BTreeMap<EndpointId, Vec<(PoolId, RegionId)>>;

#[derive(Clone)]
pub struct LinkedPools<'s> {
    pub(super) state: &'s State,
    pub pools: Vec<&'s Pool>,
    /// The region whose tier precedes the failover order.
    pub(super) chosen: Option<&'s RegionId>,
}

impl State {
    /// Returns a pool together with those that switch with it.
    pub fn linked_pools(&self, pool: &PoolId) -> LinkedPools<'_> {
        let config = &*self.config;
        let is_manual = |id| {
            config.policies.get(id).and_then(|it| it.failover()).is_some_and(Failover::is_manual)
        };
        let (mut found, mut open) = (BTreeSet::from([pool]), vec![pool]);
        while let Some(id) = open.pop().filter(|_| self.has(Feature::ActiveSites)) {
            let linked = config.names.index().links_of(id).filter(|(_, policy)| is_manual(policy));
            open.extend(linked.map(|(id, _)| id).filter(|id| found.insert(id)));
        }
        LinkedPools::new(
            self,
            found.into_iter().filter_map(|id| Some(&**config.pools.get(id)?)).collect(),
        )
    }

    /// Returns the endpoints under manual failback, including those behind nested names.
    pub fn manual_sites(&self) -> ManualSites {
        let mut found = ManualSites::new();
        for pool in self.config.pools.values().filter(|it| self.has_manual_failback(&it.id)) {
            for region in pool.regions() {
                for (_, it) in self.endpoints_behind(pool, region) {
                    found.entry(it.id.clone()).or_default().push((pool.id.clone(), region.clone()));
                }
            }
        }
        found
    }

    /// Returns the standbys of an active region under each failover order. Each list has the endpoints of one region
    /// after another, in the order in which the regions would take over.
    pub fn standbys_of(&self, pool: &PoolId, failing: &RegionId) -> Vec<Vec<Vec<EndpointId>>> {
        if !self.active_sites.get(pool).is_some_and(|site| site.regions.contains(failing)) {
            return Vec::new();
        }
        let linked = self.linked_pools(pool);
        let endpoints = |region| {
            let all = linked.pools.iter().flat_map(|pool| self.endpoints_behind(pool, region));
            all.map(|(_, it)| it.id.clone()).filter(|id| !self.is_probe_paused(id)).collect()
        };
        let standbys = |order| {
            let mut regions = linked.tiers(order).concat();
            regions.retain(|id| *id != failing && linked.works(id));
            regions.sort_by_key(|id| self.awaits_failback(pool, id));
            regions.into_iter().map(endpoints).collect()
        };
        linked.orders().into_iter().map(standbys).collect()
    }
}

pub(super) fn has_region(pool: &Pool, region: &RegionId) -> bool {
    pool.endpoints.iter().any(|it| it.region == *region)
}

impl<'s> LinkedPools<'s> {
    pub(super) fn new(state: &'s State, pools: Vec<&'s Pool>) -> Self {
        let sites = pools.iter().filter_map(|it| state.active_sites.get(&it.id));
        let newest = sites.filter_map(|it| Some((it.since_ms, it.chosen.as_ref()?))).max();
        Self { state, pools, chosen: newest.map(|(_, region)| region) }
    }

    pub(super) fn orders(&self) -> Vec<&'s Failover> {
        let mut all = Vec::new();
        for order in self.pools.iter().flat_map(|it| manual_failovers(&self.state.config, &it.id)) {
            if !all.contains(&order) {
                all.push(order);
            }
        }
        all
    }

    /// Returns the regions by failover tier. Regions with a declared weight of 0 follow all others, unless chosen.
    pub(super) fn tiers(&self, order: &Failover) -> Vec<Regions<'s>> {
        let has_weight = |id: &&RegionId| {
            self.state.config.regions.get(*id).is_some_and(|it| it.weight > 0)
                && self
                    .pools
                    .iter()
                    .any(|pool| has_region(pool, id) && pool.weights.get(*id) != Some(&0))
        };
        let (first, last) = self.pools.iter().flat_map(|it| it.regions()).partition(has_weight);
        let mut tiers = [tiers_of(&first, order), tiers_of(&last, order)].concat();
        tiers.sort_by_key(|tier| !self.chosen.is_some_and(|id| tier.contains(&id)));
        tiers
    }

    pub(super) fn waiting_in(&self, pool: &'s Pool) -> Waiting<'s> {
        let since = |id: &'s RegionId| {
            Some((id, *self.state.awaiting_failback.get(&(pool.id.clone(), id.clone()))?))
        };
        pool.regions().into_iter().filter_map(since).collect()
    }

    /// Returns the position and the regions of the first tier that does not wait. A region that the order omits cannot
    /// wait, so it is passed over once it has failed in all pools, if another one is left.
    pub(super) fn active(&self, order: &Failover, waiting: &Waiting<'_>) -> (usize, Regions<'s>) {
        let tiers = self.tiers(order);
        let first = |counts: &dyn Fn(&RegionId) -> bool| {
            let left = |tier: &Regions<'s>| {
                Vec::from_iter(
                    tier.iter().copied().filter(|id| !waiting.contains_key(id) && counts(id)),
                )
            };
            tiers.iter().map(left).enumerate().find(|(_, tier)| !tier.is_empty())
        };
        let serves = |id: &RegionId| match self.state.has(Feature::ContestedSwitches) {
            true => self
                .pools
                .iter()
                .any(|it| has_region(it, id) && !self.state.site(it, id).has_failed()),
            false => !self.has_failed(id),
        };
        first(&|id| order.regions().any(|it| it == id) || serves(id))
            .or_else(|| first(&|_| true))
            // An apply or a partition can leave only regions that wait.
            .or_else(|| {
                tiers
                    .iter()
                    .cloned()
                    .enumerate()
                    .find(|(_, it)| self.is_single_site() && !it.is_empty())
            })
            .unwrap_or_default()
    }

    pub(super) fn has_failed(&self, region: &RegionId) -> bool {
        self.pools.iter().any(|pool| self.state.site(pool, region).has_failed())
    }

    pub(super) fn is_turned_off(&self, region: &RegionId) -> bool {
        self.pools.iter().any(|pool| self.state.has_runtime_weight_0(&pool.id, region))
    }

    /// Returns whether a region can serve the clients of every pool in which it has endpoints.
    pub(super) fn works(&self, region: &RegionId) -> bool {
        let mut pools = self.pools.iter().filter(|pool| has_region(pool, region));
        pools.all(|pool| self.state.site(pool, region).can_take_over())
    }
}
