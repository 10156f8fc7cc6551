//! The pools that switch sites together, because names with manual failback link them, and their facts for the
//! decision.

use super::decision::{Choice, Order, Sites, Waiting};
use super::{manual_failovers, tiers_of};
use crate::{DownCause, Feature, OldFeature, PoolWeights, State, is_nonempty_and_all};
use gslb_model::{EndpointId, Failover, PolicyId, Pool, PoolId, RegionId};
use std::collections::{BTreeMap, BTreeSet};

/// The pools and regions whose manual failover depends on each endpoint.
pub type ManualSites = BTreeMap<EndpointId, Vec<(PoolId, RegionId)>>;

pub struct LinkedPools<'s> {
    pub(super) state: &'s State,
    pub pools: Vec<&'s Pool>,
}

impl State {
    /// Returns a pool together with those that switch with it.
    pub fn linked_pools(&self, pool: &PoolId) -> LinkedPools<'_> {
        let mut found = BTreeSet::from([pool]);

        // Before format generation 17, each pool switches by itself.
        if self.has(OldFeature::ActiveSites) {
            let mut unvisited = vec![pool];
            while let Some(id) = unvisited.pop() {
                for (other, policy) in self.config.names.index().links_of(id) {
                    if self.is_manual_policy(policy) && found.insert(other) {
                        unvisited.push(other);
                    }
                }
            }
        }

        let pools = found.into_iter().filter_map(|id| self.config.pools.get(id));
        LinkedPools { state: self, pools: pools.map(AsRef::as_ref).collect() }
    }

    /// Returns a pool without the pools that are linked to it.
    pub(super) fn pool_alone<'s>(&'s self, pool: &'s Pool) -> LinkedPools<'s> {
        LinkedPools { state: self, pools: vec![pool] }
    }

    /// Returns the weights that rank the sites of a pool. A split does not, or its start and end would switch the site.
    fn ranking_weights<'s>(&'s self, pool: &'s Pool) -> &'s PoolWeights {
        if self.has(Feature::DivertingSplits) { &pool.weights } else { self.pool_weights(pool) }
    }

    /// Returns the weight that a split gives to a site. Returns `None` if the pool has no split that diverts clients.
    pub(super) fn diverting_weight(&self, pool: &PoolId, region: &RegionId) -> Option<u16> {
        if !self.has(Feature::DivertingSplits) {
            return None;
        }
        self.split_of(pool)?.weights.get(region).copied()
    }

    fn is_manual_policy(&self, id: &PolicyId) -> bool {
        let failover = self.config.policies.get(id).and_then(|policy| policy.failover());
        failover.is_some_and(Failover::is_manual)
    }

    /// Returns the other pools that a failback of this pool switches, because they share its active site.
    pub fn pools_linked_to(&self, pool: &PoolId) -> Vec<&PoolId> {
        let linked = self.linked_pools(pool).pools;
        linked.into_iter().map(|other| &other.id).filter(|id| *id != pool).collect()
    }

    /// Returns the endpoints under manual failback, including those behind nested names.
    pub fn manual_sites(&self) -> ManualSites {
        let mut found = ManualSites::new();
        for pool in self.config.pools.values().filter(|pool| self.has_manual_failback(&pool.id)) {
            for region in pool.regions() {
                for (_, endpoint) in self.endpoints_behind(pool, region) {
                    found
                        .entry(endpoint.id.clone())
                        .or_default()
                        .push((pool.id.clone(), region.clone()));
                }
            }
        }
        found
    }

    /// Returns the standbys of an active region under each failover order. Each list has the endpoints of one region
    /// after another, in the order in which the regions would take over.
    pub fn standbys_of(&self, pool: &PoolId, failing: &RegionId) -> Vec<Vec<Vec<EndpointId>>> {
        let is_active =
            self.active_sites.get(pool).is_some_and(|site| site.regions.contains(failing));
        if !is_active {
            return Vec::new();
        }
        let linked = self.linked_pools(pool);
        let choice = Choice { chosen: linked.chosen(), ..Choice::default() };

        let mut lists = Vec::new();
        for order in linked.orders() {
            let mut regions = choice.ranked_regions(&[order]);
            regions.retain(|region| *region != failing && linked.can_take_over(region));
            regions.sort_by_key(|region| self.awaits_failback(pool, region));
            lists.push(regions.into_iter().map(|region| linked.probed_endpoints(region)).collect());
        }
        lists
    }
}

pub(super) fn has_region(pool: &Pool, region: &RegionId) -> bool {
    pool.endpoints.iter().any(|endpoint| endpoint.region == *region)
}

impl<'s> LinkedPools<'s> {
    /// Returns each distinct failover order of the pools.
    pub(super) fn orders(&self) -> Vec<Order<'s, 's>> {
        let mut orders: Vec<Order<'s, 's>> = Vec::new();
        for pool in &self.pools {
            for failover in manual_failovers(&self.state.config, &pool.id) {
                if orders.iter().all(|order| order.failover != failover) {
                    orders.push(self.order(failover));
                }
            }
        }
        orders
    }

    /// Sorts the regions of the pools into the tiers of a failover order. Regions with a declared weight of 0 follow
    /// all others.
    pub(super) fn order<'f>(&self, failover: &'f Failover) -> Order<'s, 'f> {
        let regions = self.pools.iter().flat_map(|pool| pool.regions());
        let (weighted, unweighted) = regions.partition(|region| self.has_declared_weight(region));

        let mut tiers = tiers_of(&weighted, failover);
        tiers.extend(tiers_of(&unweighted, failover));
        Order { failover, tiers }
    }

    fn has_declared_weight(&self, id: &RegionId) -> bool {
        let has_own_weight =
            self.state.config.regions.get(id).is_some_and(|region| region.weight > 0);
        has_own_weight
            && self.pools.iter().any(|pool| {
                has_region(pool, id) && self.state.ranking_weights(pool).get(id) != Some(&0)
            })
    }

    /// Returns the region that was chosen last in any of the pools.
    pub(super) fn chosen(&self) -> Option<&'s RegionId> {
        let sites = self.pools.iter().filter_map(|pool| self.state.active_sites.get(&pool.id));
        let choices = sites.filter_map(|site| Some((site.since_ms, site.chosen.as_ref()?)));
        choices.max().map(|(_, region)| region)
    }

    /// Returns the stored choice of one of the pools.
    pub(super) fn choice_of(&self, pool: &'s Pool) -> Choice<'s> {
        Choice { chosen: self.chosen(), waiting: self.waiting_in(pool) }
    }

    pub(super) fn waiting_in(&self, pool: &'s Pool) -> Waiting<'s> {
        let mut waiting = Waiting::new();
        for region in pool.regions() {
            if let Some(since_ms) =
                self.state.awaiting_failback.get(&(pool.id.clone(), region.clone()))
            {
                waiting.insert(region, *since_ms);
            }
        }
        waiting
    }

    /// Returns the stored choice of all pools together. The pools can disagree after an apply has linked them. A region
    /// then waits if it waits in any pool, and the last of their active sites wins.
    pub(super) fn choice(&self, orders: &[Order<'s, '_>]) -> Choice<'s> {
        let chosen = self.chosen();
        let distinct = BTreeSet::from_iter(self.pools.iter().map(|pool| self.waiting_in(pool)));
        let mut waiting = Waiting::from_iter(distinct.iter().flat_map(Waiting::clone));
        if distinct.len() < 2 {
            return Choice { chosen, waiting };
        }

        let own_choices =
            Vec::from_iter(distinct.into_iter().map(|waiting| Choice { chosen, waiting }));
        for order in orders {
            let tiers = own_choices.iter().map(|choice| choice.active_tier(self, order));
            let last = tiers.max().unwrap_or_default().regions;
            if last
                .iter()
                .all(|region| waiting.contains_key(region) && self.is_in_every_pool(region))
            {
                waiting.retain(|region, _| !last.contains(region));
            }
        }
        Choice { chosen, waiting }
    }

    fn is_in_every_pool(&self, region: &RegionId) -> bool {
        self.pools.iter().all(|pool| has_region(pool, region))
    }

    /// Returns the endpoints of a region in all pools, unless their probes are paused.
    fn probed_endpoints(&self, region: &RegionId) -> Vec<EndpointId> {
        let behind = self.pools.iter().flat_map(|pool| self.state.endpoints_behind(pool, region));
        let ids = behind.map(|(_, endpoint)| &endpoint.id);
        ids.filter(|id| !self.state.is_probe_paused(id)).cloned().collect()
    }

    /// Returns whether there are votes against an endpoint, and all come from nodes that have never reached it.
    fn was_never_reached(&self, id: &EndpointId) -> bool {
        let against = self.state.live_votes(id).filter(|(_, vote)| !vote.up);
        is_nonempty_and_all(
            against.map(|(_, vote)| vote.degraded == Some(DownCause::NeverReached.into())),
        )
    }
}

impl Sites for LinkedPools<'_> {
    fn is_single_site(&self) -> bool {
        self.pools.first().is_some_and(|pool| self.state.is_single_site(&pool.id))
    }

    fn has_failed(&self, region: &RegionId) -> bool {
        self.pools.iter().any(|pool| self.state.site(pool, region).has_failed())
    }

    fn still_serves(&self, region: &RegionId) -> bool {
        if !self.state.has(OldFeature::ContestedSwitches) {
            // In format generation 17, a failure in one pool counts for all.
            return !self.has_failed(region);
        }
        self.pools
            .iter()
            .any(|pool| has_region(pool, region) && !self.state.site(pool, region).has_failed())
    }

    fn can_take_over(&self, region: &RegionId) -> bool {
        let mut pools = self.pools.iter().filter(|pool| has_region(pool, region));
        pools.all(|pool| self.state.site(pool, region).can_take_over())
    }

    fn is_turned_off(&self, region: &RegionId) -> bool {
        self.pools.iter().any(|pool| {
            self.state.has_runtime_weight_0(&pool.id, region)
                || self.state.diverting_weight(&pool.id, region) == Some(0)
        })
    }

    // The nodes may have been switched off together with the standby, while the site kept serving.
    fn is_unseen(&self, region: &RegionId) -> bool {
        let mut has_unseen_endpoint = false;
        let sites = self.pools.iter().map(|pool| self.state.site(pool, region));
        for site in sites.filter(|site| site.has_failed()) {
            for endpoint in site.endpoints() {
                // With `force down`, an operator has declared the failure real.
                if site.is_forced_down(endpoint) {
                    return false;
                }
                if self.state.health.is_up(&endpoint.id) {
                    continue;
                }
                if !self.was_never_reached(&endpoint.id) {
                    return false;
                }
                has_unseen_endpoint = true;
            }
        }
        has_unseen_endpoint
    }

    fn would_split_clients(&self, from: &[&RegionId], to: &RegionId) -> bool {
        let mut lacking = self.pools.iter().filter(|pool| !has_region(pool, to));
        lacking.any(|pool| from.iter().any(|region| self.state.site(pool, region).is_up()))
    }
}
