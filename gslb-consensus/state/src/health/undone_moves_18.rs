//! The rule with which format generation 18 undoes moves inside `apply`. Its log entries need the rule, so it must not
//! change. Later generations use `MoveWatch` in the data path.

use super::UndoneMove;
use crate::is_nonempty_and_all;
use crate::schedule::Trigger;
use crate::{Dial, Feature, State, StateSource};
use gslb_model::{Endpoint, Filter, Pool, PoolId, RegionId};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The time after a move in which a new problem counts as its effect, even if the slow region has recovered.
const EFFECT_MS: u64 = 300_000;
const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;

/// The problems of one region in a pool, with their start in ms of cluster time.
#[derive(Default)]
struct Problems {
    /// The start of the oldest slowness.
    slow_ms: Option<u64>,
    newest_ms: u64,
    /// The least time that the newest problem has needed to show: six probes for slowness.
    detection_ms: u64,
    /// Whether the problems concern the region, and not only some of its endpoints.
    are_general: bool,
}

impl State {
    fn has_just_moved(&self, pool: &Pool, region: &RegionId, now_ms: u64) -> bool {
        self.slow_since
            .get(&(pool.id.clone(), region.clone()))
            .is_some_and(|ms| now_ms <= ms + EFFECT_MS)
    }

    /// Records the slow regions of a pool, and undoes the moves that its new problems may follow from.
    pub(crate) fn watch_moves(&mut self, pool: &Pool) {
        let is_slow = |it: &Endpoint| self.degraded(pool, it).is_some_and(|it| it.cause.is_mild());
        if !self.has(Feature::AutoDegrade)
            || self.has(Feature::ReceivedMoves)
            || (self.slow_since.is_empty() && !pool.endpoints.iter().any(is_slow))
        {
            return;
        }
        let pools = self.with_alternatives([pool.id.clone()].into());
        let endpoints = pools
            .iter()
            .flat_map(|it| &it.endpoints)
            .filter(|it| self.steered_target(it).is_none());
        // With only one region, clients move between its endpoints.
        let is_alone = BTreeSet::from_iter(endpoints.map(|it| &it.region)).len() == 1;
        let (mut spread, mut slow) = (Vec::new(), Vec::new());
        for region in pool.regions() {
            let own = self.problems(pool, region);
            let counts = is_alone || (own.are_general && !self.is_passed_over(pool, region));
            if counts && own.are_general && own.newest_ms == self.time_ms {
                let others =
                    pools.iter().flat_map(|it| it.regions().into_iter().map(move |id| (*it, id)));
                let sources = others.filter(|(it, id)| {
                    (is_alone || *id != region) && self.has_moved_clients(it, id, own.detection_ms)
                });
                spread.extend(sources.map(|(it, id)| (it.id.clone(), id.clone(), region)));
            }
            slow.push((region, own.slow_ms.filter(|_| counts)));
        }
        for (source, from, to) in spread {
            self.undo_move([source, pool.id.clone()].into(), &from, to);
        }
        for (region, since_ms) in slow {
            let key = (pool.id.clone(), region.clone());
            match (self.slow_since.get(&key), since_ms) {
                (known, Some(ms)) if known < Some(&ms) => {
                    Arc::make_mut(&mut self.slow_since).insert(key, self.time_ms)
                }
                (Some(ms), None) if ms + EFFECT_MS < self.time_ms => {
                    Arc::make_mut(&mut self.slow_since).remove(&key)
                }
                _ => None,
            };
        }
    }

    fn problems(&self, pool: &Pool, region: &RegionId) -> Problems {
        let (mut found, mut good, mut bad) = (Problems::default(), 0, 0);
        let here = pool.endpoints.iter().filter(|it| it.region == *region);
        // The probes of a nested name only repeat the problems of its own regions.
        for it in here.clone().filter(|it| self.steered_target(it).is_none()) {
            let is_probed = self.endpoint_state(pool, it).1 == StateSource::Probes;
            let Some(health) = self.health.agreed.get(&it.id).filter(|_| is_probed) else {
                continue;
            };
            let degraded = health.degraded.filter(|it| it.cause.may_be_overload());
            if health.up && degraded.is_none() {
                good += 1;
                continue;
            }
            bad += 1;
            let slow_ms = degraded.filter(|it| it.cause.is_mild()).map(|it| it.since_ms);
            found.slow_ms = found.slow_ms.into_iter().chain(slow_ms).min();
            let monitors = slow_ms
                .and(self.config.monitor_of(pool, it))
                .into_iter()
                .flat_map(|it| self.config.leaves(it));
            let own = (
                degraded.map_or(health.since_ms, |it| it.since_ms),
                monitors.map(|it| 5 * it.recheck_ms).min().unwrap_or(0),
            );
            (found.newest_ms, found.detection_ms) = own.max((found.newest_ms, found.detection_ms));
        }
        found.are_general = bad > good || (bad > 0 && good < pool.required_endpoints(here.count()));
        if let Some(shed) = self.error_share(&pool.id, region) {
            (found.are_general, found.newest_ms) = (true, found.newest_ms.max(shed.since_ms));
        }
        found
    }

    /// Returns whether every failover order of a pool keeps slowness from moving clients to or from a region.
    fn is_passed_over(&self, pool: &Pool, region: &RegionId) -> bool {
        let takes_all = |id: &RegionId| {
            let here = self.region_in(pool, id);
            here.has_full_traffic()
                && here.weight > 0
                && here.dial == Dial::WHOLE
                && !self.problems(pool, id).are_general
                && !self.has_just_moved(pool, id, self.time_ms)
        };
        let passes_over = |id| match self.config.policies.get(id).and_then(|it| it.filters.first())
        {
            Some(Filter::Failover(order)) => {
                let earlier = order.tiers.iter().take_while(|it| !it.regions.contains(region));
                order.is_manual()
                    || (order.is_plain() && earlier.flat_map(|it| &it.regions).any(takes_all))
            }
            _ => false,
        };
        is_nonempty_and_all(self.config.names.index().for_pool(&pool.id).map(passes_over))
    }

    /// Returns whether a region lost its clients to slowness, and did so more than `age_ms` ago.
    fn has_moved_clients(&self, pool: &Pool, region: &RegionId, age_ms: u64) -> bool {
        let since_ms = self.slow_since.get(&(pool.id.clone(), region.clone()));
        self.undone_moves.get(&pool.id).is_none_or(|it| it.is_over)
            && since_ms.is_some_and(|ms| {
                ms + age_ms < self.time_ms
                    && (self.time_ms <= ms + EFFECT_MS
                        || self.problems(pool, region).slow_ms.is_some())
            })
    }

    fn undo_move(&mut self, mut pools: BTreeSet<PoolId>, from: &RegionId, to: &RegionId) {
        self.add_outer_pools(&mut pools);
        let config = Arc::clone(&self.config);
        for pool in pools.iter().filter_map(|id| config.pools.get(id)) {
            let duration_ms = match self.undone_moves.get(&pool.id) {
                Some(last) if !last.is_over => continue,
                Some(last) if self.time_ms < last.until_ms + DAY_MS => {
                    DAY_MS.min(last.duration_ms * 2)
                }
                _ => HOUR_MS,
            };
            let (from, to, until_ms) = (from.clone(), to.clone(), self.time_ms + duration_ms);
            let undone = UndoneMove { from, to, duration_ms, until_ms, is_over: false };
            Arc::make_mut(&mut self.undone_moves).insert(pool.id.clone(), undone);
            // The overloaded region cannot wait for a slow start.
            self.forget_outages(&pool.id);
            self.settle(Trigger::AvoidanceChanged, [pool]);
        }
    }
}
