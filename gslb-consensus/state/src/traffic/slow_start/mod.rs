//! Slow start: recovered regions get their traffic in steps, so that cold caches are not overloaded.
//!
//! ```text
//! in --[too few endpoints are up, or an operator took it out]--> out --[enough are up]--> starting --> in
//!                                                                 ^-----------------------------|
//! ```
//!
//! A region that recovers while no other region or pool of its names is up receives all traffic at once, because there is no
//! alternative.

#[cfg(test)]
mod tests;

use super::region_in_pool::RegionInPool;
use crate::drill::PlannedStep;
use crate::drill::plan::{FULL_SHARE, ramp};
use crate::schedule::Scheduled;
use crate::{EndpointState, State};
use gslb_model::{Config, Endpoint, Pool, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The share of traffic that a region receives immediately after recovering, per mille.
const INITIAL_SHARE: u16 = 100;

owned_table! {
    /// The regions of slow-start pools that are out of service or ramping up.
    pub struct SlowStarts(BTreeMap<(PoolId, RegionId), SlowStart>);
}

/// The slow start progress of a region in a pool.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlowStart {
    /// Share of its traffic that the region currently receives, per mille. 0 while it is out of service.
    pub keep: u16,
    pub ahead: Vec<PlannedStep>,
}

impl State {
    /// Returns the share of its traffic that slow start allows a region in a pool, per mille.
    pub fn slow_start_share(&self, pool: &PoolId, region: &RegionId) -> u16 {
        if self.slow_starts.is_empty() {
            return FULL_SHARE;
        }
        let start = self.slow_starts.get(&(pool.clone(), region.clone()));
        start.map(|start| start.keep).filter(|keep| *keep > 0).unwrap_or(FULL_SHARE)
    }

    /// Returns a copy of the state in which all slow starts have finished.
    pub fn without_slow_starts(&self) -> Self {
        Self { slow_starts: Arc::default(), ..self.clone() }
    }

    /// Returns when the next slow start step is due, in cluster time (ms since 1970).
    pub(crate) fn next_slow_start_step_ms(&self) -> Option<u64> {
        self.slow_starts.values().filter_map(|start| start.ahead.first()).map(|s| s.at_ms).min()
    }

    /// Executes the slow start steps that are due in cluster time.
    pub(crate) fn advance_slow_starts(&mut self) {
        let now = self.time_ms;
        if self.next_slow_start_step_ms().is_none_or(|at| at > now) {
            return;
        }
        self.slow_starts_mut().retain(|_, start| {
            let due = start.ahead.iter().take_while(|step| step.at_ms <= now).count();
            if let Some(step) = start.ahead.drain(..due).next_back() {
                start.keep = step.keep;
            }
            start.keep < FULL_SHARE
        });
    }

    pub(crate) fn start_slowly(&mut self, pool: &PoolId, region: &RegionId) {
        let duration_ms = self.config.pools.get(pool).map_or(0, |pool| pool.slow_start_ms);
        if duration_ms > 0 {
            let start = SlowStart::begin(self.time_ms, duration_ms);
            self.slow_starts_mut().insert((pool.clone(), region.clone()), start);
        }
    }

    /// Forgets which regions of a pool were out of service, so that they return without a slow start. The mass-failure
    /// brake calls this after a false alarm.
    pub(crate) fn forget_outages(&mut self, pool: &PoolId) {
        let is_out = |id: &PoolId, start: &SlowStart| id == pool && start.keep == 0;
        if self.slow_starts.iter().any(|((id, _), start)| is_out(id, start)) {
            self.slow_starts_mut().retain(|(id, _), start| !is_out(id, start));
        }
    }

    /// Drops the entries of pools that no longer use slow start and of regions that left their pool.
    pub(crate) fn prune_slow_starts(&mut self, _: Scheduled) {
        let config = Arc::clone(&self.config);
        if self.slow_starts.keys().any(|(pool, region)| !uses_slow_start(&config, pool, region)) {
            self.slow_starts_mut()
                .retain(|(pool, region), _| uses_slow_start(&config, pool, region));
        }
    }

    /// Records which regions of a pool went out of service or recovered, and begins their slow starts.
    pub(crate) fn update_slow_starts(&mut self, _: Scheduled, pool: &Pool) {
        if pool.slow_start_ms == 0 {
            return;
        }
        let key = |region: &RegionId| (pool.id.clone(), region.clone());
        let was_out = |region: &RegionId| {
            self.slow_starts.get(&key(region)).is_some_and(|start| start.keep == 0)
        };
        // An avoided region gets no traffic, so its slow start waits. Names with manual failback do not avoid it.
        let mut avoided = self.avoided(pool);
        if !avoided.is_empty() && self.has_manual_failback(&pool.id) {
            avoided.clear();
        }
        // Ignore drills, which have their own ramp.
        let is_up = |endpoint: &Endpoint| {
            let (state, source) = self.state_without_drill(pool, endpoint);
            state == EndpointState::Up
                && (source.is_override() || self.nested_failure(pool, endpoint).is_none())
                && !avoided.contains_key(&endpoint.id)
        };
        let of_region = |(region, here): (_, RegionInPool)| (region, here.is_up(), was_out(region));
        let regions: Vec<(&RegionId, bool, bool)> =
            self.regions_if(pool, is_up).into_iter().map(of_region).collect();
        // A slow start requires another region that is already in service and can take the remaining traffic. Without
        // one, a recovering region must take all traffic at once.
        let is_served = regions.iter().any(|(_, is_in, was_out)| *is_in && !was_out)
            || (regions.iter().any(|(_, is_in, _)| *is_in) && self.has_alternative(pool, |_| true));
        for (region, is_in, was_out) in regions {
            if is_in != was_out {
                continue;
            }
            let now_ms = self.time_ms;
            let starts = self.slow_starts_mut();
            if !is_in {
                starts.insert(key(region), SlowStart::default());
            } else if is_served {
                starts.insert(key(region), SlowStart::begin(now_ms, pool.slow_start_ms));
            } else {
                starts.remove(&key(region));
            }
        }
    }

    fn slow_starts_mut(&mut self) -> &mut BTreeMap<(PoolId, RegionId), SlowStart> {
        &mut Arc::make_mut(&mut self.slow_starts).0
    }
}

impl SlowStart {
    /// Begins a slow start with a non-zero share, so that a region that is up is never excluded.
    fn begin(now_ms: u64, duration_ms: u64) -> Self {
        Self { keep: INITIAL_SHARE, ahead: ramp(now_ms, duration_ms, INITIAL_SHARE, FULL_SHARE) }
    }
}

fn uses_slow_start(config: &Config, pool: &PoolId, region: &RegionId) -> bool {
    let pool = config.pools.get(pool).filter(|pool| pool.slow_start_ms > 0);
    pool.is_some_and(|pool| pool.regions().contains(region))
}
