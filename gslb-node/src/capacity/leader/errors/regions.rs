//! Sheds the traffic of a region that exceeds its `limits.errors`, in all of its pools.

use super::site::{Facts, Share};
use super::sites::{Routes, Sites};
use crate::capacity::balancers::{ProbeResult, RegionLoads, by_balancer, highest_load_ratio};
use crate::capacity::leader::limit_steps::HEADROOM_THRESHOLD;
use crate::capacity::leader::ttls::{Ttls, region_ttls};
use gslb_api::BalancerLoad;
use gslb_data_path::demand::KeptShares;
use gslb_data_path::outlook::receivers;
use gslb_data_path::steer::blend::WHOLE;
use gslb_model::{EndpointId, Pool, RegionId};
use gslb_state::{Dial, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::time::Instant;

/// Decides the shares of the regions that have an error limit.
#[derive(Default)]
pub(in crate::capacity::leader) struct ErrorLimits {
    sites: Sites<RegionId>,
    /// Whether the shares of the previous leader have been adopted.
    has_started: bool,
}

impl ErrorLimits {
    /// Returns the share of each region that sheds traffic.
    pub(in crate::capacity::leader) fn shares(&self) -> KeptShares {
        self.sites.shares().map(|(region, share)| (region.clone(), share.kept)).collect()
    }

    /// Takes the steps that are due. All regions are measured, but only those with an error limit shed traffic. The
    /// first call adopts their committed shares as moves.
    pub(in crate::capacity::leader) fn adjust(
        &mut self,
        state: &State,
        probes: &[ProbeResult],
        loads: &RegionLoads,
        now: Instant,
    ) {
        let ttls = region_ttls(state);
        let mut all_facts = BTreeMap::new();
        for region in state.config.regions.values() {
            // Answers keep their `ttl` while a region sheds load.
            let ttl = ttls.get(&region.id).copied().unwrap_or_default();
            let facts = Facts {
                limit: region.limits.and_then(|limits| limits.errors_per_mille),
                ttls: Ttls { before_move: ttl, during_move: ttl },
                balancers: Vec::new(),
                committed: self.share_to_adopt(state, &region.id),
            };
            all_facts.insert(region.id.clone(), facts);
        }

        for ((region, ..), results) in by_balancer(state, probes) {
            if let Some(facts) = all_facts.get_mut(region) {
                facts.balancers.push(results);
            }
        }

        self.sites.adjust(&all_facts, &RegionRoutes { state, loads }, now);
        self.has_started = true;
    }

    /// Returns a region's committed share until the first adjustment is done. The state has no error rate for it. It
    /// has no cause either, so a share that another limit or a capacity has set is adopted too.
    fn share_to_adopt(&self, state: &State, region: &RegionId) -> Option<Share> {
        if self.has_started {
            return None;
        }
        let kept = *state.load_shedding.get(region)?;
        Some(Share { kept, errors_per_mille: 0 })
    }
}

/// The ways that traffic can take between regions that share a pool.
struct RegionRoutes<'s> {
    state: &'s State,
    loads: &'s RegionLoads,
}

impl RegionRoutes<'_> {
    /// Returns the pools that reach a region.
    fn pools_in<'a>(&'a self, region: &'a RegionId) -> impl Iterator<Item = &'a Pool> {
        self.state.config.pools.values().map(AsRef::as_ref).filter(move |pool| pool.reaches(region))
    }

    /// Returns whether a region is up in a pool, and is either enabled or a standby.
    fn is_usable(&self, pool: &Pool, region: &RegionId) -> bool {
        let status = self.state.region_in(pool, region);
        // The weight 0 in the traffic file marks a standby, and that of an operator turns a region off.
        let is_standby =
            status.weight == 0 && status.dial == Dial::WHOLE && status.has_full_traffic();
        status.is_up() && (self.state.is_enabled(region) || is_standby)
    }

    fn is_in_region(&self, endpoint: &EndpointId, region: &RegionId) -> bool {
        self.state.config.endpoint(endpoint).is_some_and(|(_, endpoint)| endpoint.region == *region)
    }
}

impl Routes<RegionId> for RegionRoutes<'_> {
    /// Returns the other regions that are usable in a pool of `region`.
    fn alternatives(&self, region: &RegionId) -> Vec<RegionId> {
        let mut found = BTreeSet::new();
        for pool in self.pools_in(region) {
            for other in pool.regions() {
                if other != region && !found.contains(other) && self.is_usable(pool, other) {
                    found.insert(other);
                }
            }
        }
        found.into_iter().cloned().collect()
    }

    /// Returns whether a region has headroom below all limits except that for errors. An unknown load counts as room.
    fn has_room(&self, region: &RegionId) -> bool {
        let limits = self.state.config.regions.get(region).and_then(|region| region.limits);
        let Some(limits) = limits else { return true };
        let Some(load) = self.loads.get(region) else { return true };

        let without_errors = BalancerLoad { errors_permille: None, ..*load };
        highest_load_ratio(&limits, &without_errors)
            .is_none_or(|(ratio, _)| ratio < HEADROOM_THRESHOLD)
    }

    /// Returns whether `other` would gain clients in a common pool if `region` shed half of its traffic.
    fn receives(&self, region: &RegionId, other: &RegionId) -> bool {
        let mut without_move = self.state.clone();
        Arc::make_mut(&mut without_move.load_shedding).remove(region);
        let mut with_move = self.state.clone();
        Arc::make_mut(&mut with_move.load_shedding).insert(region.clone(), WHOLE / 2);

        for pool in self.pools_in(region).filter(|pool| pool.reaches(other)) {
            let gaining = receivers(&without_move, &with_move, &pool.id);
            if gaining.iter().any(|endpoint| self.is_in_region(endpoint, other)) {
                return true;
            }
        }
        false
    }
}
