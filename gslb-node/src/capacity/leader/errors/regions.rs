//! Sheds the traffic of a region that exceeds its `limits.errors`, in all of its pools.

use super::sites::{Facts, Routes, Sites};
use crate::capacity::balancers::{ProbeResult, RegionLoads, by_balancer, highest_load_ratio};
use crate::capacity::leader::load_limits::{HEADROOM_THRESHOLD, region_ttls};
use gslb_api::BalancerLoad;
use gslb_data_path::demand::KeptShares;
use gslb_data_path::outlook::receivers;
use gslb_data_path::steer::blend::WHOLE;
use gslb_model::{Pool, RegionId};
use gslb_state::{Dial, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::time::Instant;

#[derive(Default)]
pub(in crate::capacity::leader) struct ErrorLimits {
    sites: Sites<RegionId>,
    /// Whether the shares of the previous leader have been adopted.
    has_started: bool,
}

/// The regions of a state, with their loads.
struct Neighbours<'s>(&'s State, &'s RegionLoads);

impl ErrorLimits {
    pub(in crate::capacity::leader) fn shares(&self) -> KeptShares {
        self.sites.shares().map(|(region, kept, _)| (region.clone(), kept)).collect()
    }

    pub(in crate::capacity::leader) fn adjust(
        &mut self,
        state: &State,
        probes: &[ProbeResult],
        loads: &RegionLoads,
        now: Instant,
    ) {
        let ttls = region_ttls(state);
        let facts = state.config.regions.values().map(|region| {
            let limit = region.limits.and_then(|it| it.errors_per_mille);
            let committed = state.load_shedding.get(&region.id).filter(|_| !self.has_started);
            let ttl = ttls.get(&region.id).copied().unwrap_or_default();
            let committed = committed.map(|kept| (*kept, 0));
            (region.id.clone(), Facts { limit, ttls: [ttl; 2], balancers: Vec::new(), committed })
        });
        let mut facts: BTreeMap<_, _> = facts.collect();
        for ((region, ..), results) in by_balancer(state, probes) {
            facts.get_mut(region).into_iter().for_each(|it| it.balancers.push(results.clone()));
        }
        self.sites.adjust(&facts, &Neighbours(state, loads), now);
        self.has_started = true;
    }
}

impl Neighbours<'_> {
    fn pools_in<'a>(&'a self, region: &'a RegionId) -> impl Iterator<Item = &'a Pool> {
        self.0.config.pools.values().map(AsRef::as_ref).filter(move |it| it.reaches(region))
    }
}

impl Routes<RegionId> for Neighbours<'_> {
    fn alternatives(&self, region: &RegionId) -> Vec<RegionId> {
        let (state, mut found) = (self.0, BTreeSet::new());
        for pool in self.pools_in(region) {
            let open = Vec::from_iter(
                pool.regions().into_iter().filter(|it| *it != region && !found.contains(it)),
            );
            found.extend(open.into_iter().filter(|other| {
                let here = state.region_in(pool, other);
                // The weight 0 in the traffic file marks a standby, and that of an operator turns a region off.
                let is_standby =
                    here.weight == 0 && here.dial == Dial::WHOLE && here.has_full_traffic();
                here.is_up() && (state.is_enabled(other) || is_standby)
            }));
        }
        found.into_iter().cloned().collect()
    }

    fn has_room(&self, region: &RegionId) -> bool {
        let limits = self.0.config.regions.get(region).and_then(|it| it.limits);
        let load = self.1.get(region).map(|it| BalancerLoad { errors_permille: None, ..*it });
        let ratio = limits.zip(load).and_then(|(limits, load)| highest_load_ratio(&limits, &load));
        ratio.is_none_or(|(ratio, _)| ratio < HEADROOM_THRESHOLD)
    }

    fn receives(&self, region: &RegionId, other: &RegionId) -> bool {
        let (state, mut stayed, mut moved) = (self.0, self.0.clone(), self.0.clone());
        Arc::make_mut(&mut stayed.load_shedding).remove(region);
        Arc::make_mut(&mut moved.load_shedding).insert(region.clone(), WHOLE / 2);
        let is_there = |id| state.config.endpoint(&id).is_some_and(|(_, it)| it.region == *other);
        let mut pools = self.pools_in(region).filter(|it| it.reaches(other));
        pools.any(|pool| receivers(&stayed, &moved, &pool.id).into_iter().any(is_there))
    }
}
