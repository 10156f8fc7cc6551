//! Regions that failed over and stay out until an operator fails back.
//!
//! ```text
//! up --[probes fail, and a lower-priority region is up]--> awaiting failback --[failback]--> up
//!  ^                                                               |
//!  +-------[all other regions are down too]------------------------+
//! ```
//!
//! A region fails over only to regions that come later in the policy's order. A standby that fails briefly while the
//! first choice is serving has not failed over, and stays available. A waiting region serves temporarily if an operator
//! or a drill takes out all other regions. It waits again once one of them returns.
//!
//! From format generation 17 on, `active_site` decides which regions wait, instead of `update_failback_by_order`.

use crate::{EndpointState, Feature, State, SwitchCause};
use gslb_model::{Config, EndpointId, Failover, Pool, PoolId, RegionId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Time of the failover for each waiting region of a pool, in cluster time (ms since 1970).
pub type AwaitingFailback = BTreeMap<(PoolId, RegionId), u64>;

impl State {
    /// Returns whether a region of a pool has failed over and waits for a manual failback.
    pub fn awaits_failback(&self, pool: &PoolId, region: &RegionId) -> bool {
        !self.awaiting_failback.is_empty()
            && self.awaiting_failback.contains_key(&(pool.clone(), region.clone()))
    }

    /// Updates the failback state of the pools of `endpoints`, after the health of their addresses has changed.
    pub(crate) fn update_failback_by_addresses(&mut self, endpoints: &BTreeSet<EndpointId>) {
        if !self.has(Feature::FamilyFailover) {
            return;
        }
        let config = Arc::clone(&self.config);
        let pools = endpoints.iter().filter_map(|id| config.endpoint(id));
        let pools = BTreeMap::from_iter(pools.map(|(pool, _)| (&pool.id, pool)));
        pools.values().for_each(|pool| self.update_failback_by_policies(pool));
        self.update_active_sites(pools.into_keys(), SwitchCause::Failure);
    }

    /// Updates a pool's failback state after a health change. A region that is down is marked as awaiting failback if
    /// another region is up to take its traffic.
    pub(crate) fn update_failback(&mut self, pool: &Pool) {
        if self.has_manual_failback(&pool.id)
            || (!self.active_sites.is_empty() && self.has_nested_names())
        {
            self.update_failed_while_out(pool);
        }
        self.update_failback_by_policies(pool);
    }

    /// Updates a pool's failback state for each policy with manual failback. After a health change, call
    /// `update_failback` instead.
    pub(super) fn update_failback_by_policies(&mut self, pool: &Pool) {
        if self.has(Feature::ActiveSites) {
            return;
        }
        let config = Arc::clone(&self.config);
        for failover in manual_failovers(&config, &pool.id) {
            self.update_failback_by_order(pool, failover);
        }
    }

    pub fn has_manual_failback(&self, pool: &PoolId) -> bool {
        manual_failovers(&self.config, pool).next().is_some()
    }

    /// Returns whether a region can await failback in a pool.
    pub(crate) fn can_await_failback(&self, pool: &PoolId, region: &RegionId) -> bool {
        let has_region = self.config.pools.get(pool).is_some_and(|p| p.regions().contains(region));
        has_region && waiting_regions(&self.config, pool).contains(region)
    }

    /// Records the pool's endpoints that just failed while they were taken out, and removes those that have recovered.
    fn update_failed_while_out(&mut self, pool: &Pool) {
        let now_ms = self.time_ms;
        for endpoint in &pool.endpoints {
            let health = self.health.agreed.get(&endpoint.id);
            let is_spared = match health {
                Some(health) if !health.up && health.since_ms == now_ms => {
                    // The failure may have aborted a drill earlier in the same millisecond.
                    let is_marked = self.failed_while_out.contains(&endpoint.id);
                    self.endpoint_state(pool, endpoint).0 > EndpointState::Sick
                        || (self.has(Feature::ActiveSites)
                            && (is_marked || self.follows_drain(pool, endpoint)))
                }
                Some(health) if !health.up => continue,
                _ => false,
            };
            if is_spared != self.failed_while_out.contains(&endpoint.id) {
                let spared = Arc::make_mut(&mut self.failed_while_out);
                if is_spared {
                    spared.insert(endpoint.id.clone());
                } else {
                    spared.remove(&endpoint.id);
                }
            }
        }
    }

    /// Updates a pool's failback state according to the failover order of one policy.
    fn update_failback_by_order(&mut self, pool: &Pool, failover: &Failover) {
        let (tiers, named) =
            (tiers_of(&pool.regions(), failover), BTreeSet::from_iter(failover.regions()));

        let serving = self.first_up(pool, &tiers, |region| !self.awaits_failback(&pool.id, region));
        // If all regions that are up await failback, the first of them in the failover order must take the traffic.
        let Some(at) = serving.or_else(|| self.first_up(pool, &tiers, |_| true)) else { return };
        let mut changes: Vec<(&RegionId, bool)> = Vec::new();
        if serving.is_none() && self.are_others_lost(pool) {
            let up = tiers.get(at).into_iter().flatten().filter(|id| self.site(pool, id).is_up());
            changes.extend(up.map(|region| (*region, false)));
        }
        let before = tiers.iter().take(at + 1).flatten().filter(|id| named.contains(*id));
        let lost = before
            .filter(|id| self.site(pool, id).is_lost() && !self.awaits_failback(&pool.id, id));
        changes.extend(lost.map(|region| (*region, true)));
        for (region, is_waiting) in changes {
            let (key, waiting) =
                ((pool.id.clone(), region.clone()), Arc::make_mut(&mut self.awaiting_failback));
            if is_waiting {
                waiting.insert(key, self.time_ms);
            } else {
                waiting.remove(&key);
            }
        }
    }

    /// Returns the index of the first failover tier that has an eligible region that is up. Regions of weight 0 count
    /// only if no tier has such a region with a weight.
    fn first_up(
        &self,
        pool: &Pool,
        tiers: &[Vec<&RegionId>],
        is_eligible: impl Fn(&RegionId) -> bool,
    ) -> Option<usize> {
        let first = |min_weight: u16| {
            let takes = |region: &&RegionId| {
                is_eligible(region)
                    && self.share(pool, region) >= min_weight
                    && self.site(pool, region).is_up()
            };
            tiers.iter().position(|tier| tier.iter().any(takes))
        };
        first(1).or_else(|| first(0))
    }

    /// Returns whether the regions that await failback have lost the regions that took over their traffic. This is the
    /// case if any region that does not await failback has failed, or if all regions await failback. Regions taken out
    /// by an operator or a drill do not count as failed, because they will return.
    fn are_others_lost(&self, pool: &Pool) -> bool {
        let regions = pool.regions();
        let mut others = regions.iter().filter(|id| !self.awaits_failback(&pool.id, id)).peekable();
        others.peek().is_none() || others.any(|id| self.site(pool, id).is_lost())
    }

    /// Cancels the failovers of a pool since `since_ms`, after the mass-failure brake has identified them as a false
    /// alarm.
    pub(crate) fn cancel_failovers_since(&mut self, pool: &PoolId, since_ms: u64) {
        let is_false = |pool_id: &PoolId, at_ms: u64| pool_id == pool && at_ms >= since_ms;
        // The new site of a name with `single_site` has accepted writes, whatever caused the switch.
        if !self.is_single_site(pool)
            && self.awaiting_failback.iter().any(|((pool_id, _), at_ms)| is_false(pool_id, *at_ms))
        {
            Arc::make_mut(&mut self.awaiting_failback)
                .retain(|(pool_id, _), at_ms| !is_false(pool_id, *at_ms));
        }
    }

    /// Removes the failback entries that the current configuration no longer requires.
    pub(crate) fn prune_awaiting_failback(&mut self) {
        let config = Arc::clone(&self.config);
        let before = self.clone();
        let waits = |pool: &PoolId, region: &RegionId| before.can_await_failback(pool, region);
        Arc::make_mut(&mut self.settled_failovers).retain(|(pool, region), _| waits(pool, region));
        if self.awaiting_failback.keys().any(|(pool, region)| !waits(pool, region)) {
            Arc::make_mut(&mut self.awaiting_failback)
                .retain(|(pool, region), _| waits(pool, region));
        }
        Arc::make_mut(&mut self.active_sites).retain(|pool, _| before.has_manual_failback(pool));
        if !self.failed_while_out.is_empty() {
            Arc::make_mut(&mut self.failed_while_out).retain(|id| config.endpoint(id).is_some());
        }
    }
}

/// Groups regions by failover tier. Regions that the policy does not list come last.
pub(super) fn tiers_of<'p>(
    here: &BTreeSet<&'p RegionId>,
    failover: &Failover,
) -> Vec<Vec<&'p RegionId>> {
    let select =
        |is_in: &dyn Fn(&RegionId) -> bool| here.iter().copied().filter(|id| is_in(id)).collect();
    let listed = failover.tiers.iter().map(|tier| select(&|id| tier.regions.contains(id)));
    listed.chain([select(&|id| failover.regions().all(|named| named != id))]).collect()
}

/// Returns the regions that require a manual failback under any policy used with the pool.
fn waiting_regions<'c>(config: &'c Config, pool: &PoolId) -> BTreeSet<&'c RegionId> {
    manual_failovers(config, pool).flat_map(|failover| failover.regions()).collect()
}

/// Returns the failover filters with manual failback among the policies used with the pool.
pub(super) fn manual_failovers<'c>(
    config: &'c Config,
    pool: &PoolId,
) -> impl Iterator<Item = &'c Failover> + use<'c> {
    let policies = config.names.index().for_pool(pool);
    let failovers = policies.filter_map(|id| config.policies.get(id)?.failover());
    failovers.filter(|failover| failover.is_manual())
}

/// Returns the pools used by a steered name that has no policy.
pub(super) fn pools_without_policy(config: &Config) -> BTreeSet<PoolId> {
    let names = config.names.values().filter(|name| name.policy.is_none());
    names.flat_map(|name| name.pool_ids()).cloned().collect()
}

/// Returns whether every policy used with a pool withholds traffic from the region while it awaits failback.
pub(super) fn is_awaited_by_all(config: &Config, pool: &PoolId, region: &RegionId) -> bool {
    config.names.index().for_pool(pool).all(|id| {
        let failover = config.policies.get(id).and_then(|policy| policy.failover());
        failover.is_some_and(|failover| {
            failover.is_manual() && failover.regions().any(|named| named == region)
        })
    })
}
