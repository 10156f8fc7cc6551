//! Regions that failed over and stay out until an operator fails back.
//!
//! ```text
//! up --[its probes call it down, and a region behind it is up]--> left --[resume]--> up
//!  ^                                                               |
//!  +-------[the others are down too, so it takes the traffic]------+
//! ```
//!
//! Behind it is what comes later by the order of the policy: a standby that blips while the first choice
//! serves was not left, and is there when it is needed. Where an operator or a drill has taken out the
//! others, what steps in for them waits again once one of them is back.

use crate::{EndpointState, State};
use gslb_model::{Config, Endpoint, Failover, Pool, PoolId, RegionId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// When each region of a pool was left, agreed ms since 1970.
pub type AwaitingFailback = BTreeMap<(PoolId, RegionId), u64>;

impl State {
    /// Whether a region of a pool was left and waits for an operator.
    pub fn awaits_failback(&self, pool: &PoolId, region: &RegionId) -> bool {
        !self.awaiting_failback.is_empty()
            && self.awaiting_failback.contains_key(&(pool.clone(), region.clone()))
    }

    /// Marks what was left of a pool: regions that are down and wait for an operator once they are up again,
    /// if another one is up to take their traffic.
    pub(crate) fn leave(&mut self, pool: &Pool) {
        if manual_failovers(&self.config, &pool.id).next().is_some() {
            self.spare(pool);
        }
        self.leave_by_policies(pool);
    }

    /// The same where no probe result has changed.
    pub(super) fn leave_by_policies(&mut self, pool: &Pool) {
        let config = Arc::clone(&self.config);
        for failover in manual_failovers(&config, &pool.id) {
            self.leave_by(pool, failover);
        }
    }

    /// Takes down what of a pool fell just now while it was kept out, and lets go of what is up again.
    fn spare(&mut self, pool: &Pool) {
        let now_ms = self.time_ms;
        for endpoint in &pool.endpoints {
            let health = self.health.agreed.get(&endpoint.id);
            let is_spared = match health {
                Some(health) if !health.up && health.since_ms == now_ms => {
                    self.endpoint_state(pool, endpoint).0 > EndpointState::Sick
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

    /// The same by the order of one policy.
    fn leave_by(&mut self, pool: &Pool, failover: &Failover) {
        let (here, named) = (pool.regions(), failover.regions().collect::<BTreeSet<_>>());
        let in_pool =
            |tier: &[RegionId]| here.iter().copied().filter(|r| tier.contains(r)).collect();
        let mut tiers: Vec<Vec<&RegionId>> =
            failover.tiers.iter().map(|tier| in_pool(&tier.regions)).collect();
        // Those that it does not name come last.
        tiers.push(here.difference(&named).copied().collect());

        let serving = self.first_up(pool, &tiers, |region| !self.awaits_failback(&pool.id, region));
        // If all that is up waits, the first of it has to take the traffic.
        let Some(at) = serving.or_else(|| self.first_up(pool, &tiers, |_| true)) else { return };
        let mut changes: Vec<(&RegionId, bool)> = Vec::new();
        if serving.is_none() && self.are_others_lost(pool) {
            let up =
                tiers.get(at).into_iter().flatten().filter(|id| self.region_in(pool, id).is_up());
            changes.extend(up.map(|region| (*region, false)));
        }
        let before = tiers.iter().take(at + 1).flatten().filter(|id| named.contains(*id));
        let lost =
            before.filter(|id| self.is_lost(pool, id) && !self.awaits_failback(&pool.id, id));
        changes.extend(lost.map(|region| (*region, true)));
        for (region, is_left) in changes {
            let (key, left) =
                ((pool.id.clone(), region.clone()), Arc::make_mut(&mut self.awaiting_failback));
            if is_left {
                left.insert(key, self.time_ms);
            } else {
                left.remove(&key);
            }
        }
    }

    /// The first tier with a region that is up and that may take the traffic; one of weight 0 does only if
    /// nothing else can.
    fn first_up(
        &self,
        pool: &Pool,
        tiers: &[Vec<&RegionId>],
        may: impl Fn(&RegionId) -> bool,
    ) -> Option<usize> {
        let first = |least: u16| {
            let takes = |region: &&RegionId| {
                may(region)
                    && self.share(pool, region) >= least
                    && self.region_in(pool, region).is_up()
            };
            tiers.iter().position(|tier| tier.iter().any(takes))
        };
        first(1).or_else(|| first(0))
    }

    /// Whether of the regions that do not wait one was lost, or there is none: those that an operator or a
    /// drill keeps out will be back.
    fn are_others_lost(&self, pool: &Pool) -> bool {
        let regions = pool.regions();
        let mut others = regions.iter().filter(|id| !self.awaits_failback(&pool.id, id)).peekable();
        others.peek().is_none() || others.any(|id| self.is_lost(pool, id))
    }

    /// Whether its probes took a region out of a pool, and no operator and no drill did. What was started anew
    /// while it was drained comes back by itself, also if its drain ends first.
    fn is_lost(&self, pool: &Pool, region: &RegionId) -> bool {
        let mut here = pool.endpoints.iter().filter(|endpoint| endpoint.region == *region);
        let is_sick = |endpoint: &Endpoint| {
            self.endpoint_state(pool, endpoint).0 == EndpointState::Sick
                && !self.failed_while_out.contains(&endpoint.id)
        };
        !self.region_in(pool, region).is_up() && here.any(is_sick)
    }

    /// Forgets that regions of a pool were left since then: it was a false alarm.
    pub(crate) fn forget_left(&mut self, pool: &PoolId, since_ms: u64) {
        let is_false = |of: &PoolId, at_ms: u64| of == pool && at_ms >= since_ms;
        if self.awaiting_failback.iter().any(|((of, _), at_ms)| is_false(of, *at_ms)) {
            Arc::make_mut(&mut self.awaiting_failback)
                .retain(|(of, _), at_ms| !is_false(of, *at_ms));
        }
    }

    /// Lets go of what the configuration makes wait no more.
    pub(crate) fn drop_left(&mut self) {
        let config = Arc::clone(&self.config);
        let waits = |pool: &PoolId, region: &RegionId| {
            let has_region = config.pools.get(pool).is_some_and(|p| p.regions().contains(region));
            has_region && waiting_regions(&config, pool).contains(region)
        };
        if self.awaiting_failback.keys().any(|(pool, region)| !waits(pool, region)) {
            Arc::make_mut(&mut self.awaiting_failback)
                .retain(|(pool, region), _| waits(pool, region));
        }
        if !self.failed_while_out.is_empty() {
            Arc::make_mut(&mut self.failed_while_out).retain(|id| config.endpoint(id).is_some());
        }
    }
}

/// The regions that wait for an operator once they were left, by a policy that is used with that pool.
fn waiting_regions<'c>(config: &'c Config, pool: &PoolId) -> BTreeSet<&'c RegionId> {
    manual_failovers(config, pool).flat_map(|failover| failover.regions()).collect()
}

/// The orders after which regions wait for an operator, of policies by which names of a pool are answered.
fn manual_failovers<'c>(
    config: &'c Config,
    pool: &PoolId,
) -> impl Iterator<Item = &'c Failover> + use<'c> {
    let policies = config.names.index().of_pool(pool);
    let failovers = policies.filter_map(|id| config.policies.get(id)?.failover());
    failovers.filter(|failover| failover.is_manual())
}

/// Returns the pools that have a name without a policy.
pub(super) fn pools_without_policy(config: &Config) -> BTreeSet<PoolId> {
    let names = config.names.values().filter(|name| name.policy.is_none());
    names.map(|name| name.pool.clone()).collect()
}

/// Returns whether every policy of a pool's names keeps clients from a region that was left.
pub(super) fn is_awaited_by_all(config: &Config, pool: &PoolId, region: &RegionId) -> bool {
    config.names.index().of_pool(pool).all(|id| {
        let failover = config.policies.get(id).and_then(|policy| policy.failover());
        failover.is_some_and(|of| of.is_manual() && of.regions().any(|named| named == region))
    })
}
