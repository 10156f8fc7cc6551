//! The rule with which format generation 18 undoes moves inside `apply`. Its log entries need the rule, so it must not
//! change. Later generations use `MoveWatch` in the data path.
//!
//! A *move* is the departure of clients from a slow region, and `State::slow_since` records its time. If a region that
//! may have received these clients then gets problems, the move is undone: the pools tolerate slow endpoints for a
//! while.

use crate::is_nonempty_and_all;
use crate::schedule::Trigger;
use crate::{Dial, OldFeature, State, StateSource, UndoneMove};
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
    /// The start of the newest problem, or 0 if there is none.
    newest_ms: u64,
    /// The least time that the newest problem has needed to show: six probes for slowness.
    detection_ms: u64,
    /// Whether the problems concern the region, and not only some of its endpoints.
    are_general: bool,
}

/// A move of clients that may have caused a new problem.
struct HarmfulMove<'p> {
    from_pool: PoolId,
    from: RegionId,
    to: &'p RegionId,
}

/// The changes that the present problems of one pool call for.
#[derive(Default)]
struct MoveFindings<'p> {
    harmful_moves: Vec<HarmfulMove<'p>>,
    /// Each region of the pool, with the start of its slowness if that slowness moves clients.
    slowness: Vec<(&'p RegionId, Option<u64>)>,
}

impl State {
    /// Returns whether clients left a slow region at most [`EFFECT_MS`] ago.
    fn has_just_moved(&self, pool: &Pool, region: &RegionId) -> bool {
        let moved_ms = self.slow_since.get(&(pool.id.clone(), region.clone()));
        moved_ms.is_some_and(|moved_ms| self.time_ms <= moved_ms + EFFECT_MS)
    }

    /// Records the slow regions of a pool, and undoes the moves that may have caused its new problems. Does nothing
    /// outside format generation 18.
    pub(crate) fn watch_moves(&mut self, pool: &Pool) {
        if !self.has(OldFeature::AutoDegrade) || self.has(OldFeature::ReceivedMoves) {
            return;
        }
        if self.slow_since.is_empty() && !self.has_mildly_degraded_endpoint(pool) {
            return;
        }

        let findings = self.examine_moves(pool);
        for harmful in findings.harmful_moves {
            self.undo_move([harmful.from_pool, pool.id.clone()].into(), &harmful.from, harmful.to);
        }
        for (region, slow_ms) in findings.slowness {
            self.update_slow_since(pool, region, slow_ms);
        }
    }

    fn has_mildly_degraded_endpoint(&self, pool: &Pool) -> bool {
        pool.endpoints.iter().any(|endpoint| {
            self.degraded(pool, endpoint).is_some_and(|degraded| degraded.cause.is_mild())
        })
    }

    /// Finds the slow regions of a pool, and the earlier moves that may have caused a problem that starts now.
    fn examine_moves<'p>(&self, pool: &'p Pool) -> MoveFindings<'p> {
        let related_pools = self.with_alternatives([pool.id.clone()].into());
        // With only one region, clients move between its endpoints.
        let is_single_region = self.have_one_region_of_servers(&related_pools);

        let mut findings = MoveFindings::default();
        for region in pool.regions() {
            let problems = self.problems(pool, region);
            let moves_clients =
                is_single_region || (problems.are_general && !self.is_passed_over(pool, region));
            findings.slowness.push((region, if moves_clients { problems.slow_ms } else { None }));

            let has_new_problem = problems.are_general && problems.newest_ms == self.time_ms;
            if !moves_clients || !has_new_problem {
                continue;
            }

            // A move can be the cause only if it is older than the time that the problem has needed to show.
            for source in &related_pools {
                for from in source.regions() {
                    if (is_single_region || from != region)
                        && self.has_moved_clients(source, from, problems.detection_ms)
                    {
                        findings.harmful_moves.push(HarmfulMove {
                            from_pool: source.id.clone(),
                            from: from.clone(),
                            to: region,
                        });
                    }
                }
            }
        }
        findings
    }

    /// Returns whether the endpoints of these pools are in exactly one region. Aliases of steered names do not count.
    fn have_one_region_of_servers(&self, pools: &[&Pool]) -> bool {
        let regions: BTreeSet<&RegionId> = pools
            .iter()
            .flat_map(|pool| &pool.endpoints)
            .filter(|endpoint| self.steered_target(endpoint).is_none())
            .map(|endpoint| &endpoint.region)
            .collect();
        regions.len() == 1
    }

    /// Records a move at the present time if a region has been slow since `slow_ms` and no move is recorded since then.
    /// If `slow_ms` is `None`, forgets the region's move once it is older than [`EFFECT_MS`].
    fn update_slow_since(&mut self, pool: &Pool, region: &RegionId, slow_ms: Option<u64>) {
        let key = (pool.id.clone(), region.clone());
        let moved_ms = self.slow_since.get(&key).copied();

        if let Some(slow_ms) = slow_ms {
            if moved_ms.is_none_or(|moved_ms| moved_ms < slow_ms) {
                Arc::make_mut(&mut self.slow_since).insert(key, self.time_ms);
            }
        } else if moved_ms.is_some_and(|moved_ms| moved_ms + EFFECT_MS < self.time_ms) {
            Arc::make_mut(&mut self.slow_since).remove(&key);
        }
    }

    /// Summarizes the problems of a region: its endpoints that are down or may be overloaded, and failed requests for
    /// which it sheds traffic. Only endpoints whose state comes from probes count.
    fn problems(&self, pool: &Pool, region: &RegionId) -> Problems {
        let mut problems = Problems::default();
        let mut good = 0;
        let mut bad = 0;
        let in_region = pool.endpoints.iter().filter(|endpoint| endpoint.region == *region);
        for endpoint in in_region.clone() {
            // The probes of a nested name only repeat the problems of its own regions.
            if self.steered_target(endpoint).is_some()
                || self.endpoint_state(pool, endpoint).1 != StateSource::Probes
            {
                continue;
            }
            let Some(health) = self.health.agreed.get(&endpoint.id) else { continue };
            let degraded = health.degraded.filter(|degraded| degraded.cause.may_be_overload());
            if health.up && degraded.is_none() {
                good += 1;
                continue;
            }
            bad += 1;

            let start_ms = degraded.map_or(health.since_ms, |degraded| degraded.since_ms);
            let mut detection_ms = 0;
            if degraded.is_some_and(|degraded| degraded.cause.is_mild()) {
                let oldest_ms = problems.slow_ms.map_or(start_ms, |slow_ms| slow_ms.min(start_ms));
                problems.slow_ms = Some(oldest_ms);
                detection_ms = self.slowness_detection_ms(pool, endpoint);
            }

            // Among problems with the same start, the longest detection time counts.
            if (start_ms, detection_ms) > (problems.newest_ms, problems.detection_ms) {
                problems.newest_ms = start_ms;
                problems.detection_ms = detection_ms;
            }
        }

        problems.are_general =
            bad > good || (bad > 0 && good < pool.required_endpoints(in_region.count()));
        if let Some(shed) = self.error_share(&pool.id, region) {
            problems.are_general = true;
            problems.newest_ms = problems.newest_ms.max(shed.since_ms);
        }
        problems
    }

    /// Returns the least time in which an endpoint's monitor detects slowness: the five intervals between six probes.
    fn slowness_detection_ms(&self, pool: &Pool, endpoint: &Endpoint) -> u64 {
        let Some(monitor) = self.config.monitor_of(pool, endpoint) else { return 0 };
        self.config.leaves(monitor).iter().map(|leaf| 5 * leaf.recheck_ms).min().unwrap_or(0)
    }

    /// Returns whether every policy of a pool keeps slowness from moving clients to or from a region. Such a policy
    /// starts with a failover order that is manual, or that is plain and has an earlier region which takes all clients.
    /// Returns `false` if the pool has no policy.
    fn is_passed_over(&self, pool: &Pool, region: &RegionId) -> bool {
        let policies = self.config.names.index().for_pool(&pool.id);
        is_nonempty_and_all(policies.map(|id| {
            let first_filter =
                self.config.policies.get(id).and_then(|policy| policy.filters.first());
            let Some(Filter::Failover(order)) = first_filter else { return false };
            if order.is_manual() {
                return true;
            }

            let earlier_tiers =
                order.tiers.iter().take_while(|tier| !tier.regions.contains(region));
            let mut earlier_regions = earlier_tiers.flat_map(|tier| &tier.regions);
            order.is_plain()
                && earlier_regions.any(|earlier| self.keeps_all_its_clients(pool, earlier))
        }))
    }

    /// Returns whether a region takes its full traffic, has no general problem, and has not just lost clients.
    fn keeps_all_its_clients(&self, pool: &Pool, region: &RegionId) -> bool {
        let status = self.region_in(pool, region);
        status.has_full_traffic()
            && status.weight > 0
            && status.dial == Dial::WHOLE
            && !self.problems(pool, region).are_general
            && !self.has_just_moved(pool, region)
    }

    /// Returns whether a region lost its clients to slowness more than `age_ms` ago, and that move still has an effect.
    /// It has an effect for [`EFFECT_MS`] and while the region is slow, unless the pool's moves are undone.
    fn has_moved_clients(&self, pool: &Pool, region: &RegionId, age_ms: u64) -> bool {
        if self.undone_moves.get(&pool.id).is_some_and(|undone| !undone.is_over) {
            return false;
        }
        let Some(moved_ms) = self.slow_since.get(&(pool.id.clone(), region.clone())) else {
            return false;
        };
        if moved_ms + age_ms >= self.time_ms {
            return false;
        }
        self.time_ms <= moved_ms + EFFECT_MS || self.problems(pool, region).slow_ms.is_some()
    }

    /// Undoes a move in these pools and their outer pools, except in those that already tolerate slow endpoints.
    ///
    /// The move is undone for an hour. If the previous one ended less than a day ago, its duration doubles instead, up
    /// to a day.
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
            let undone = UndoneMove {
                from: from.clone(),
                to: to.clone(),
                duration_ms,
                until_ms: self.time_ms + duration_ms,
                is_over: false,
            };
            Arc::make_mut(&mut self.undone_moves).insert(pool.id.clone(), undone);

            // The overloaded region cannot wait for a slow start.
            self.forget_outages(&pool.id);
            self.settle(Trigger::AvoidanceChanged, [pool]);
        }
    }
}
