//! Undoes a move that spreads the problem. A region that is slow from load would otherwise overload its neighbour,
//! recover while it is idle, and start again. Occasional errors count as slowness here.
//!
//! ```text
//! clients leave a slow region --[a region that got them becomes worse]--> undone for 10 minutes
//!      --[the same happens again]--> undone until the region has been normal for 10 minutes, at most a day
//! ```

use super::receivers::receivers_while_slow;
use gslb_model::{Endpoint, EndpointId, Pool, PoolId, RegionId};
use gslb_state::{State, StateSource, UndoMoves, UndoneMove};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The duration of a first undo, and the time without slowness that ends a spell of slowness.
const SPELL_GAP_MS: u64 = 600_000;
/// The longest duration of a repeated undo.
const DAY_MS: u64 = 86_400_000;

/// Compares each state with the previous one. The leader proposes the results, and a node without a quorum applies them
/// to its own copy.
#[derive(Clone, Debug, Default)]
pub struct MoveWatch {
    /// The last state that needed no undo. It is kept only while an endpoint is or was recently slow.
    previous: Option<Arc<State>>,
    /// The start of each endpoint's slowness, and the last time at which it was seen, in ms of cluster time.
    slow: BTreeMap<EndpointId, (u64, u64)>,
    /// The time since which `slow` is complete.
    started_ms: Option<u64>,
}

/// A problem that affects a region of a pool as a whole. A problem with a later start is greater, however mild it is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Problem {
    since_ms: u64,
    /// The least time that the problem has needed to show: six probes for slowness.
    detection_ms: u64,
}

/// A region of a pool that has a new problem.
struct TroubledRegion<'s> {
    pool: &'s Pool,
    region: &'s RegionId,
    problem: Problem,
}

impl MoveWatch {
    /// Returns the moves to undo or to forget, or `None` if there are none. It repeats a result until `state` has it.
    ///
    /// A move is undone if a region that got its clients has a new problem since the previous call. An undone move is
    /// forgotten once its region has not been slow for `SPELL_GAP_MS`. Each call also records which endpoints are
    /// slow.
    pub fn decide(&mut self, state: &Arc<State>, now_ms: u64) -> Option<UndoMoves> {
        // Look for the causes of new problems before the slowness in this state is recorded.
        self.prolong_slowness(now_ms);
        let mut moves = UndoMoves::default();
        if let Some(previous) = &self.previous
            && !Arc::ptr_eq(previous, state)
        {
            for troubled in newly_troubled_regions(previous, state) {
                self.undo_causes(previous, state, &troubled, &mut moves);
            }
        }
        self.record_slowness(state, now_ms);

        // While an undo is due, keep the previous state, so that the next call finds the same problems.
        if moves.pools.is_empty() {
            self.previous = if self.slow.is_empty() { None } else { Some(Arc::clone(state)) };
        }

        // A watch that has only just started has no record of recent slowness, so it must not forget any move yet.
        let started_ms = *self.started_ms.get_or_insert(now_ms);
        if started_ms + SPELL_GAP_MS <= now_ms {
            self.forget_recovered(state, &mut moves);
        }

        if moves.pools.is_empty() { None } else { Some(moves) }
    }

    /// Records that the endpoints which were slow in the previous state have stayed slow until `now_ms`.
    fn prolong_slowness(&mut self, now_ms: u64) {
        let Some(previous) = &self.previous else { return };
        for (id, (_, seen_ms)) in &mut self.slow {
            if slow_since_ms(previous, id).is_some() {
                *seen_ms = now_ms;
            }
        }
    }

    /// Records the endpoints that are slow in `state`, and drops those whose spell of slowness has ended.
    fn record_slowness(&mut self, state: &State, now_ms: u64) {
        for (id, health) in state.health.agreed.iter() {
            if health.degraded.is_some()
                && let Some(since_ms) = slow_since_ms(state, id)
            {
                self.slow.insert(id.clone(), (since_ms, now_ms));
            }
        }
        self.slow.retain(|_, (_, seen_ms)| now_ms < *seen_ms + SPELL_GAP_MS);
    }

    /// Forgets the undone moves whose region of origin has no recently slow endpoint. An undo that is already in
    /// `moves` takes precedence.
    fn forget_recovered(&self, state: &State, moves: &mut UndoMoves) {
        for (id, undone) in state.undone_moves.iter() {
            let pools = state.with_alternatives(BTreeSet::from([id.clone()]));
            let is_still_slow = pools.iter().flat_map(|pool| &pool.endpoints).any(|endpoint| {
                endpoint.region == undone.from && self.slow.contains_key(&endpoint.id)
            });
            if !is_still_slow {
                moves.pools.entry(id.clone()).or_insert(None);
            }
        }
    }

    /// Adds an undo to `moves` for each slow region whose clients left before the problem of `troubled`, and went
    /// there. The search covers all pools that can exchange clients with the troubled one.
    fn undo_causes(
        &self,
        previous: &State,
        state: &State,
        troubled: &TroubledRegion<'_>,
        moves: &mut UndoMoves,
    ) {
        let pools = state.with_alternatives(BTreeSet::from([troubled.pool.id.clone()]));
        let all_servers = pools.iter().flat_map(|pool| servers(state, pool));
        let regions: BTreeSet<&RegionId> = all_servers.map(|server| &server.region).collect();

        for pool in pools {
            for from in pool.regions() {
                // With only one region, clients move between its endpoints.
                if from == troubled.region && regions.len() != 1 {
                    continue;
                }

                let slow: Vec<&EndpointId> = servers(state, pool)
                    .filter(|server| server.region == *from)
                    .map(|server| &server.id)
                    .filter(|id| self.was_left_before(state, pool, id, troubled.problem))
                    .collect();
                if slow.is_empty() {
                    continue;
                }

                let receivers = receivers_while_slow(previous, &pool.id, &slow);
                if troubled.has_any_of(&receivers) {
                    undo_move(state, &pool.id, from, troubled, moves);
                }
            }
        }
    }

    /// Returns whether clients left a slow endpoint of `pool` at a time at which they can have caused `problem`. They
    /// must have left more than its detection time before its start, and must still have been away at that start.
    fn was_left_before(
        &self,
        state: &State,
        pool: &Pool,
        id: &EndpointId,
        problem: Problem,
    ) -> bool {
        let Some(&(since_ms, seen_ms)) = self.slow.get(id) else { return false };

        // The clients left when the slowness began, or when the last undo ended.
        let undone_until_ms = state.undone_moves.get(&pool.id).map_or(0, |last| last.until_ms);
        let left_ms = since_ms.max(undone_until_ms);

        // After the slowness has ended, cached answers keep the clients away for one more TTL.
        left_ms + problem.detection_ms < problem.since_ms
            && problem.since_ms <= seen_ms + longest_ttl_ms(state, pool)
    }
}

impl TroubledRegion<'_> {
    /// Returns whether one of `endpoints` is in this pool and region.
    fn has_any_of(&self, endpoints: &BTreeSet<EndpointId>) -> bool {
        let mut own = self.pool.endpoints.iter().filter(|own| own.region == *self.region);
        own.any(|endpoint| endpoints.contains(&endpoint.id))
    }
}

/// Undoes the move from a region of `pool` to a troubled region. The undo applies to both pools and to the pools whose
/// aliases depend on them, except where an earlier undo is still in effect. It lasts [`SPELL_GAP_MS`] from the start of
/// the problem, or a day if the state still remembers an earlier undo of `pool`.
fn undo_move(
    state: &State,
    pool: &PoolId,
    from: &RegionId,
    troubled: &TroubledRegion<'_>,
    moves: &mut UndoMoves,
) {
    let is_repeated = state.undone_moves.contains_key(pool);
    let duration_ms = if is_repeated { DAY_MS } else { SPELL_GAP_MS };
    let undone = UndoneMove {
        from: from.clone(),
        to: troubled.region.clone(),
        duration_ms,
        until_ms: troubled.problem.since_ms + duration_ms,
        is_over: false,
    };

    let mut affected = BTreeSet::from([pool.clone(), troubled.pool.id.clone()]);
    state.add_outer_pools(&mut affected);
    for id in affected {
        if state.undone_moves.get(&id).is_none_or(|last| last.is_over) {
            moves.pools.insert(id, Some(undone.clone()));
        }
    }
}

/// Returns the endpoints of a pool except for aliases to steered names, which only repeat the problems behind them.
fn servers<'s>(state: &'s State, pool: &'s Pool) -> impl Iterator<Item = &'s Endpoint> {
    pool.endpoints.iter().filter(|endpoint| state.steered_target(endpoint).is_none())
}

/// Returns the time since which an endpoint is slow, or `None` if it is not slow.
fn slow_since_ms(state: &State, id: &EndpointId) -> Option<u64> {
    let (pool, endpoint) = state.config.endpoint(id)?;
    let degraded = state.degraded(pool, endpoint)?;
    degraded.cause.is_mild().then_some(degraded.since_ms)
}

/// Returns the longest TTL of the names that use a pool, or 0 if no name uses it.
fn longest_ttl_ms(state: &State, pool: &Pool) -> u64 {
    let names = state.config.names.values().filter(|name| name.pool_ids().any(|id| *id == pool.id));
    names.map(|name| u64::from(name.ttl) * 1_000).max().unwrap_or(0)
}

/// Returns the regions that have a problem in `state`, and had none in `previous` or one with an earlier start. A later
/// start means that a further endpoint or cause is affected, and not that the problem is more severe.
fn newly_troubled_regions<'s>(previous: &State, state: &'s State) -> Vec<TroubledRegion<'s>> {
    // Only a change of health or the start of shedding can bring a new problem.
    let mut changed: BTreeSet<(&PoolId, &RegionId)> = BTreeSet::new();
    for difference in previous.health.agreed.differing(&state.health.agreed) {
        if let Some((pool, endpoint)) = state.config.endpoint(difference.key) {
            changed.insert((&pool.id, &endpoint.region));
        }
    }
    for key in state.error_shares.keys() {
        if !previous.error_shares.contains_key(key) {
            let (pool, region) = key;
            changed.insert((pool, region));
        }
    }

    let mut troubled = Vec::new();
    for (id, region) in changed {
        let Some(pool) = state.config.pools.get(id) else { continue };
        let Some(problem) = newest_problem(state, pool, region) else { continue };
        if newest_problem(previous, pool, region).is_none_or(|earlier| problem > earlier) {
            troubled.push(TroubledRegion { pool, region, problem });
        }
    }
    troubled
}

/// Returns the newest problem of a region that load can cause: bad probe results, or shedding for failed requests.
fn newest_problem(state: &State, pool: &Pool, region: &RegionId) -> Option<Problem> {
    let shedding = state.error_share(&pool.id, region);
    let shedding = shedding.map(|share| Problem { since_ms: share.since_ms, detection_ms: 0 });
    probed_problem(state, pool, region).max(shedding)
}

/// Returns the newest failure, or degradation that load can cause, among the endpoints of a region. Returns `None`
/// unless most probed endpoints have such a problem, or fewer than `min_healthy` are free of one. Aliases to steered
/// names, and endpoints whose state does not come from probes, do not count.
fn probed_problem(state: &State, pool: &Pool, region: &RegionId) -> Option<Problem> {
    let mut newest = Problem::default();
    let mut declared = 0;
    let mut good = 0;
    let mut bad = 0;
    for server in servers(state, pool).filter(|server| server.region == *region) {
        declared += 1;
        let (_, source) = state.endpoint_state(pool, server);
        if source != StateSource::Probes {
            continue;
        }
        let Some(health) = state.health.agreed.get(&server.id) else { continue };

        let overload = health.degraded.filter(|degraded| degraded.cause.may_be_overload());
        let problem = match overload {
            Some(degraded) if degraded.cause.is_mild() => Problem {
                since_ms: degraded.since_ms,
                detection_ms: slowness_detection_ms(state, pool, server),
            },
            Some(degraded) => Problem { since_ms: degraded.since_ms, detection_ms: 0 },
            None if !health.up => Problem { since_ms: health.since_ms, detection_ms: 0 },
            None => {
                good += 1;
                continue;
            }
        };
        bad += 1;
        newest = newest.max(problem);
    }

    let is_general = bad > good || (bad > 0 && good < pool.required_endpoints(declared));
    is_general.then_some(newest)
}

/// Returns the least time in which a monitor finds an endpoint slow: the five intervals between six probes.
fn slowness_detection_ms(state: &State, pool: &Pool, endpoint: &Endpoint) -> u64 {
    let Some(monitor) = state.config.monitor_of(pool, endpoint) else { return 0 };
    state.config.leaves(monitor).iter().map(|leaf| 5 * leaf.recheck_ms).min().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_state::{Command, Degradation, Degraded, Generation, Health};

    const FILE: &str = "
        regions = [{ id = 'fra' }, { id = 'iad' }, { id = 'sin' }]
        monitors = [{ id = 'm', kind = 'http', degrade = 'auto' }]
        pools = [{ id = 'web', monitor = 'm', endpoints = [
            { id = 'web-fra', region = 'fra', address = '192.0.2.1' },
            { id = 'web-iad', region = 'iad', address = '192.0.2.2' },
            { id = 'web-sin', region = 'sin', address = '192.0.2.3' },
        ] }]
        policies = [{ id = 'p', filters = [{ kind = 'geo', rules = [
            { continent = 'EU', order = ['fra', 'iad', 'sin'] },
            { continent = 'AS', order = ['sin', 'iad', 'fra'] },
            { anywhere = true, order = ['iad', 'fra', 'sin'] },
        ] }] }]
        names = [{ name = 'www.g.example', pool = 'web', policy = 'p' }]
    ";

    /// Lets exactly the given regions be slow from each second on. Returns the minutes of the undo after each step.
    fn undone_minutes(steps: &[(u64, &str)]) -> Vec<Option<u64>> {
        let mut state = State { generation: Generation::NEWEST, ..crate::tests::state(FILE) };
        let mut watch = MoveWatch::default();
        let mut minutes = Vec::new();
        for &(second, slow) in steps {
            state.time_ms = second * 1_000;
            for region in ["fra", "iad", "sin"] {
                let id = format!("web-{region}");
                let known = state.health.agreed.get(id.as_str()).and_then(|health| health.degraded);
                let new = Degraded { cause: Degradation::SlowProbes, since_ms: state.time_ms };
                let degraded = slow.contains(region).then_some(known.unwrap_or(new));
                let health = Health { degraded, ..Health::new(true, 0) };
                Arc::make_mut(&mut state.health).agreed.insert(id.parse().unwrap(), health);
            }
            state = state.dry_run(Command::UndoMoves(UndoMoves::default())).unwrap();
            while let Some(moves) = watch.decide(&Arc::new(state.clone()), state.time_ms) {
                state = state.dry_run(Command::UndoMoves(moves)).unwrap();
            }
            let undone = state.undone_move(&"web".parse().unwrap(), Degradation::SlowProbes);
            minutes.push(undone.map(|undone| undone.duration_ms / 60_000));
        }
        minutes
    }

    #[test]
    fn move_is_undone_only_if_it_can_have_caused_the_second_problem() {
        for (steps, is_undone) in [
            (&[(10, "fra"), (16, "fra iad")][..], true),
            (&[(10, "fra"), (15, "fra iad")], false),
            (&[(10, "fra"), (60, "fra sin")], false),
            (&[(10, "iad"), (60, "iad fra")], true),
            (&[(10, "fra"), (60, ""), (90, "iad")], true),
            (&[(10, "fra"), (60, ""), (91, "iad")], false),
        ] {
            assert_eq!(undone_minutes(steps).pop().unwrap(), is_undone.then_some(10), "{steps:?}");
        }
    }

    #[test]
    fn second_undo_lasts_until_the_region_has_been_normal_for_ten_minutes() {
        let (steps, expected): (Vec<_>, Vec<_>) = [
            ((10, "fra"), None),
            ((60, "fra iad"), Some(10)),
            ((659, "fra"), Some(10)),
            ((660, "fra"), None),
            ((700, "fra iad"), Some(1_440)),
            ((9_000, "fra"), Some(1_440)),
            ((9_100, ""), Some(1_440)),
            ((9_699, ""), Some(1_440)),
            ((9_700, ""), None),
            ((9_800, "fra"), None),
            ((9_900, "fra iad"), Some(10)),
        ]
        .into_iter()
        .unzip();
        assert_eq!(undone_minutes(&steps), expected);
    }
}
