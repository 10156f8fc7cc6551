//! Undoes a move that spreads the problem. A region that is slow from load would otherwise overload its neighbour,
//! recover while it is idle, and start again. Occasional errors count as slowness here.
//!
//! ```text
//! clients leave a slow region --[a region that got them becomes worse]--> undone for 10 minutes
//!      --[the same happens again]--> undone until the region has been normal for 10 minutes, at most a day
//! ```

use super::receivers::receivers_while_slow;
use gslb_model::{Endpoint, EndpointId, Pool, PoolId, RegionId};
use gslb_state::{Feature, State, StateSource, UndoMoves, UndoneMove};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The duration of a first undo, and the time without slowness that ends a spell of slowness.
const SPELL_GAP_MS: u64 = 600_000;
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

/// A problem of most endpoints of a region in a pool.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Problem {
    since_ms: u64,
    /// The least time that the problem has needed to show: six probes for slowness.
    detection_ms: u64,
}

impl MoveWatch {
    /// Returns the moves to undo or to forget. It repeats a result until `state` has it.
    pub fn decide(&mut self, state: &Arc<State>, now_ms: u64) -> Option<UndoMoves> {
        if !state.has(Feature::ReceivedMoves) {
            return None;
        }
        // An endpoint that was slow in the previous state stayed slow until this one.
        let was_slow =
            |id| self.previous.as_ref().is_some_and(|it| slow_since_ms(it, id).is_some());
        self.slow.iter_mut().filter(|(id, _)| was_slow(*id)).for_each(|(_, it)| it.1 = now_ms);
        let mut moves = UndoMoves::default();
        if let Some(previous) = self.previous.as_ref().filter(|it| !Arc::ptr_eq(it, state)) {
            for (pool, region, problem) in new_problems(previous, state) {
                self.undo_causes([previous, state], (pool, region), problem, &mut moves);
            }
        }
        let degraded = state.health.agreed.iter().filter(|(_, it)| it.degraded.is_some());
        let slow =
            degraded.filter_map(|(id, _)| Some((id.clone(), (slow_since_ms(state, id)?, now_ms))));
        self.slow.extend(slow);
        self.slow.retain(|_, (_, seen_ms)| now_ms < *seen_ms + SPELL_GAP_MS);
        if moves.pools.is_empty() {
            self.previous = (!self.slow.is_empty()).then(|| Arc::clone(state));
        }
        if *self.started_ms.get_or_insert(now_ms) + SPELL_GAP_MS <= now_ms {
            for (id, undone) in state.undone_moves.iter() {
                let all = state.with_alternatives([id.clone()].into());
                let mut all = all.iter().flat_map(|it| &it.endpoints);
                if !all.any(|it| it.region == undone.from && self.slow.contains_key(&it.id)) {
                    moves.pools.entry(id.clone()).or_default();
                }
            }
        }
        (!moves.pools.is_empty()).then_some(moves)
    }

    /// Undoes the moves whose clients a region had received before its problem.
    fn undo_causes(
        &self,
        [previous, state]: [&State; 2],
        (troubled, to): (&Pool, &RegionId),
        problem: Problem,
        moves: &mut UndoMoves,
    ) {
        let pools = state.with_alternatives([troubled.id.clone()].into());
        let regions = pools.iter().flat_map(|it| servers(state, it)).map(|it| &it.region);
        // With only one region, clients move between its endpoints.
        let is_alone = BTreeSet::from_iter(regions).len() == 1;
        for pool in &pools {
            let last = state.undone_moves.get(&pool.id);
            let was_left = |it: &&Endpoint| {
                self.slow.get(&it.id).is_some_and(|&(since_ms, seen_ms)| {
                    let left_ms = since_ms.max(last.map_or(0, |it| it.until_ms));
                    left_ms + problem.detection_ms < problem.since_ms
                        && problem.since_ms <= seen_ms + longest_ttl_ms(state, pool)
                })
            };
            for from in pool.regions().into_iter().filter(|it| is_alone || *it != to) {
                let here = servers(state, pool).filter(|it| it.region == *from);
                let slow = Vec::from_iter(here.filter(was_left).map(|it| &it.id));
                if slow.is_empty() {
                    continue;
                }
                let receivers = receivers_while_slow(previous, &pool.id, &slow);
                if !troubled
                    .endpoints
                    .iter()
                    .any(|it| it.region == *to && receivers.contains(&it.id))
                {
                    continue;
                }
                let duration_ms = if last.is_some() { DAY_MS } else { SPELL_GAP_MS };
                let (from, to, until_ms) =
                    (from.clone(), to.clone(), problem.since_ms + duration_ms);
                let undone = UndoneMove { from, to, duration_ms, until_ms, is_over: false };
                let mut affected = BTreeSet::from([pool.id.clone(), troubled.id.clone()]);
                state.add_outer_pools(&mut affected);
                affected.retain(|id| state.undone_moves.get(id).is_none_or(|it| it.is_over));
                moves.pools.extend(affected.into_iter().map(|id| (id, Some(undone.clone()))));
            }
        }
    }
}

/// Returns the endpoints of a pool except for aliases to steered names, which only repeat the problems behind them.
fn servers<'s>(state: &'s State, pool: &'s Pool) -> impl Iterator<Item = &'s Endpoint> + Clone {
    pool.endpoints.iter().filter(|it| state.steered_target(it).is_none())
}

fn slow_since_ms(state: &State, id: &EndpointId) -> Option<u64> {
    let (pool, endpoint) = state.config.endpoint(id)?;
    state.degraded(pool, endpoint).filter(|it| it.cause.is_mild()).map(|it| it.since_ms)
}

fn longest_ttl_ms(state: &State, pool: &Pool) -> u64 {
    let names = state.config.names.values().filter(|it| it.pool_ids().any(|id| *id == pool.id));
    names.map(|it| u64::from(it.ttl) * 1_000).max().unwrap_or(0)
}

/// Returns the problems that have begun or grown between two states.
fn new_problems<'s>(previous: &State, state: &'s State) -> Vec<(&'s Pool, &'s RegionId, Problem)> {
    let changed = previous.health.agreed.differing(&state.health.agreed);
    let changed = changed.filter_map(|it| state.config.endpoint(it.key));
    let shedding = state.error_shares.keys().filter(|key| !previous.error_shares.contains_key(key));
    let keys: BTreeSet<(&PoolId, &RegionId)> = changed
        .map(|(pool, it)| (&pool.id, &it.region))
        .chain(shedding.map(|(pool, region)| (pool, region)))
        .collect();
    let new = keys.into_iter().filter_map(|(id, region)| {
        let pool = &**state.config.pools.get(id)?;
        let now = problem(state, pool, region)?;
        (Some(now) > problem(previous, pool, region)).then_some((pool, region, now))
    });
    new.collect()
}

/// Returns the newest problem of a region that load can cause, unless it concerns only a few of its endpoints.
fn problem(state: &State, pool: &Pool, region: &RegionId) -> Option<Problem> {
    let (mut newest, mut good, mut bad) = (Problem::default(), 0, 0);
    let here = servers(state, pool).filter(|it| it.region == *region);
    for it in here.clone().filter(|it| state.endpoint_state(pool, it).1 == StateSource::Probes) {
        let Some(health) = state.health.agreed.get(&it.id) else { continue };
        let degraded = health.degraded.filter(|it| it.cause.may_be_overload());
        if health.up && degraded.is_none() {
            good += 1;
            continue;
        }
        bad += 1;
        let monitor = state.config.monitor_of(pool, it);
        let monitor = monitor.filter(|_| degraded.is_some_and(|it| it.cause.is_mild()));
        let leaves = monitor.into_iter().flat_map(|it| state.config.leaves(it));
        newest = newest.max(Problem {
            since_ms: degraded.map_or(health.since_ms, |it| it.since_ms),
            detection_ms: leaves.map(|it| 5 * it.recheck_ms).min().unwrap_or(0),
        });
    }
    let is_general = bad > good || (bad > 0 && good < pool.required_endpoints(here.count()));
    let shedding = state.error_share(&pool.id, region);
    let shedding = shedding.map(|it| Problem { since_ms: it.since_ms, detection_ms: 0 });
    is_general.then_some(newest).max(shedding)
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
        let step = |&(second, slow): &(u64, &str)| {
            state.time_ms = second * 1_000;
            for region in ["fra", "iad", "sin"] {
                let id = format!("web-{region}");
                let known = state.health.agreed.get(id.as_str()).and_then(|it| it.degraded);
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
            undone.map(|it| it.duration_ms / 60_000)
        };
        steps.iter().map(step).collect()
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
