//! Whether a pool has exactly one leader, and since when it has not.
//!
//! The warning, the incident and the metric all come from [`State::unclear_leader`].

use crate::{OverrideKind, OverrideTarget, State};
use gslb_model::{Endpoint, Pool};

/// The way in which a pool with `expect = "one"` does not have exactly one leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LeaderProblem {
    NoLeader,
    SeveralLeaders,
}

/// A problem with the leader of a pool that has lasted longer than a switchover can.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnclearLeader {
    pub problem: LeaderProblem,
    /// The start of the problem, in ms of cluster time.
    pub since_ms: u64,
}

impl State {
    /// Returns the problem of a pool that has had no leader, or several, for longer than its detection time. `now_ms`
    /// is in cluster time.
    ///
    /// Returns `None` for a pool that elects no leader or has no verdict yet. A switchover returns `None` throughout,
    /// because the verdicts on the old and the new leader are at most one detection time apart.
    pub fn unclear_leader(&self, pool: &Pool, now_ms: u64) -> Option<UnclearLeader> {
        if !pool.expects_one() {
            return None;
        }
        let passing = self.passing_as_leader(pool);
        let mut passes_ms: Vec<u64> =
            passing.into_iter().map(|endpoint| self.election(endpoint).since_ms()).collect();
        passes_ms.sort_unstable();

        let (problem, since_ms) = match passes_ms.as_slice() {
            [] => (LeaderProblem::NoLeader, self.leaderless_since_ms(pool)?),
            [_] => return None,
            // A third leader does not start the problem again.
            [_, second_ms, ..] => (LeaderProblem::SeveralLeaders, *second_ms),
        };
        let probes = self.config.monitors_in(pool).flat_map(|monitor| self.config.leaves(monitor));
        let detection_ms = probes.map(|monitor| monitor.verdict_spread_ms()).max()?;
        let has_lasted = now_ms.saturating_sub(since_ms) > detection_ms;
        has_lasted.then_some(UnclearLeader { problem, since_ms })
    }

    /// Returns the time at which a pool without a leader lost its last one. If it has never had one, returns the time
    /// of its oldest verdict.
    fn leaderless_since_ms(&self, pool: &Pool) -> Option<u64> {
        let ends = pool.endpoints.iter().filter_map(|endpoint| self.leadership_end_ms(endpoint));
        let verdicts =
            pool.endpoints.iter().filter_map(|endpoint| self.health.agreed.get(&endpoint.id));
        ends.max().or_else(|| verdicts.map(|health| health.since_ms).min())
    }

    /// Returns the time at which an endpoint stopped passing, or at which it was forced down if it still passes.
    /// Returns `None` if it has never passed.
    fn leadership_end_ms(&self, endpoint: &Endpoint) -> Option<u64> {
        let election = self.election(endpoint);
        if !election.passes() {
            return Some(election.since_ms()).filter(|ms| *ms > 0);
        }
        let target = OverrideTarget::Endpoint(endpoint.id.clone());
        let overrides = self.overrides.get(&target)?.all();
        let forced_down = overrides.filter(|entry| entry.kind == OverrideKind::ForceDown);
        forced_down.map(|entry| entry.since_ms).min()
    }
}

#[cfg(test)]
mod tests {
    use super::super::Election;
    use super::*;
    use crate::Health;
    use crate::bench::read;
    use std::sync::Arc;

    const FILE: &str = r#"
regions = [{ id = "fra" }]
monitors = [{ id = "m", kind = "http", interval = "2s", timeout = "1s" }]
[[pools]]
id = "db"
monitor = "m"
expect = "one"
endpoints = [
    { id = "e0", region = "fra", address = "192.0.2.1" },
    { id = "e1", region = "fra", address = "192.0.2.2" },
    { id = "e2", region = "fra", address = "192.0.2.3" },
]
"#;

    const FIRST_VERDICT_MS: u64 = 500;
    const MUCH_LATER_MS: u64 = 1_000_000;

    /// Builds a state from each endpoint's part in the election: whether it passes, and since when.
    fn state_with(parts: &[(bool, u64)]) -> State {
        let mut state = State { config: read(FILE), ..State::default() };
        for (position, &(passes, since_ms)) in parts.iter().enumerate() {
            let election = Election { passes, since_ms, ..Election::default() };
            let health = Health { election, ..Health::new(true, FIRST_VERDICT_MS) };
            let id = format!("e{position}").parse().unwrap();
            Arc::make_mut(&mut state.health).agreed.insert(id, health);
        }
        state
    }

    fn problem_at(state: &State, now_ms: u64) -> Option<(LeaderProblem, u64)> {
        let unclear = state.unclear_leader(&state.config.pools["db"], now_ms)?;
        Some((unclear.problem, unclear.since_ms))
    }

    #[test]
    fn one_leader_or_no_verdict_is_no_problem() {
        let led = state_with(&[(false, 2_000), (true, 1_000), (false, 0)]);
        assert_eq!(problem_at(&led, MUCH_LATER_MS), None);
        assert_eq!(problem_at(&state_with(&[]), MUCH_LATER_MS), None);
    }

    #[test]
    fn missing_leader_counts_after_the_detection_time() {
        let state = state_with(&[(false, 2_000), (false, 1_000), (false, 0)]);
        let monitor = state.config.monitors.values().next().unwrap();
        let limit_ms = 2_000 + monitor.verdict_spread_ms();
        assert_eq!(problem_at(&state, limit_ms), None);
        assert_eq!(problem_at(&state, limit_ms + 1), Some((LeaderProblem::NoLeader, 2_000)));
    }

    #[test]
    fn pool_that_never_had_a_leader_counts_from_its_first_verdict() {
        let expected = Some((LeaderProblem::NoLeader, FIRST_VERDICT_MS));
        assert_eq!(problem_at(&state_with(&[(false, 0); 3]), MUCH_LATER_MS), expected);
    }

    #[test]
    fn several_leaders_count_from_the_second_pass() {
        let state = state_with(&[(true, MUCH_LATER_MS), (true, 1_000), (true, 2_000)]);
        let expected = Some((LeaderProblem::SeveralLeaders, 2_000));
        assert_eq!(problem_at(&state, MUCH_LATER_MS), expected);
    }
}
