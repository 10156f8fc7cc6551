//! Autopilot: a standby learner replaces a dead voter.
//!
//! Autopilot acts only if all of these conditions hold: it is enabled; a voter has been unreachable for the configured
//! time while this node was leader; the remaining voters have a reachable majority; and a standby learner that is not
//! drained has caught up and is stable. Only a witness replaces a witness, and a witness replaces no other voter.
//!
//! It acts at most once in ten minutes, and never reduces the number of voters. The dead node remains a member, and
//! becomes a standby learner when it returns.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::membership_steps::{Liveness, has_majority};
use crate::raft::core::{Core, Metrics};
use gslb_state::command::SetDesiredRole;
use gslb_state::{Command, State};

/// Minimum interval between two replacements, so that one bad hour does not use up all standby learners.
const REPLACEMENT_INTERVAL: Duration = Duration::from_secs(600);

#[derive(Debug)]
pub(in crate::raft) struct Autopilot {
    leads_since: Instant,
    last_replacement: Option<Instant>,
}

impl Default for Autopilot {
    fn default() -> Self {
        Self { leads_since: Instant::now(), last_replacement: None }
    }
}

impl Autopilot {
    pub(in crate::raft) async fn round(
        &mut self,
        core: &Arc<Core>,
        metrics: &Metrics,
        sight: &Liveness,
    ) {
        if self.last_replacement.is_some_and(|at| at.elapsed() < REPLACEMENT_INTERVAL) {
            return;
        }
        let state = core.view.state();
        let dead_after = Duration::from_millis(state.desired_roles.dead_ms());
        let silent = |id: u64| {
            let led = self.leads_since.elapsed();
            Core::time_since_response(metrics, id).map_or(led, |age| age.min(led)) >= dead_after
        };
        let voters: BTreeSet<u64> = metrics.membership_config.voter_ids().collect();
        let dead = voters.difference(&sight.alive).copied().filter(|id| silent(*id)).collect();
        let Some((dead, spare)) = choose(&state, &voters, &dead, sight) else { return };
        let minutes = dead_after.as_secs_f64() / 60.0;
        let set = SetDesiredRole {
            id: dead,
            learner: Some(true),
            drained: None,
            replaced_by: Some(spare),
            reason: format!("node {dead} has been unreachable for {minutes:.1} min"),
        };
        tracing::warn!(dead, spare, "autopilot replaces a dead voter");
        if core.propose_internal(Command::SetDesiredRole(set), "autopilot").await {
            self.last_replacement = Some(Instant::now());
        }
    }
}

/// Returns the dead voter and the learner that replaces it, if all conditions for a replacement are met.
fn choose(
    state: &State,
    voters: &BTreeSet<u64>,
    dead: &BTreeSet<u64>,
    sight: &Liveness,
) -> Option<(u64, u64)> {
    let dead = *dead.first()?;
    let rest: BTreeSet<u64> = voters.iter().copied().filter(|id| *id != dead).collect();
    let role = state.desired_roles.role(dead);
    let is_replaceable =
        state.nodes.contains_key(&dead) && !role.learner && role.replaced_by.is_none();
    if state.desired_roles.autopilot_off || voters.len() < 3 || !is_replaceable {
        return None;
    }
    let is_standby = |id: &&u64| {
        let role = state.desired_roles.role(**id);
        let is_same_kind = state.is_witness(**id) == state.is_witness(dead);
        state.nodes.contains_key(*id) && role.learner && !role.drained && is_same_kind
    };
    let free =
        |id: &&u64| !voters.contains(*id) && state.desired_roles.role(**id).replaced_by.is_none();
    let spare = sight.stable.iter().filter(is_standby).find(free)?;
    has_majority(&rest, &sight.alive).then_some((dead, *spare))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::test_cluster::state_with_nodes;
    use gslb_state::DesiredRole;

    /// Returns a state with nodes 1 to 5, of which 4 and 5 are standby learners.
    fn state() -> State {
        let mut state = state_with_nodes(1..=5);
        for id in [4, 5] {
            let role = DesiredRole { learner: true, ..DesiredRole::default() };
            Arc::make_mut(&mut state.desired_roles).roles.insert(id, role);
        }
        state
    }

    fn set<const N: usize>(ids: [u64; N]) -> BTreeSet<u64> {
        ids.into_iter().collect()
    }

    #[test]
    fn standby_replaces_only_a_voter_of_its_kind() {
        let sight = Liveness { alive: set([1, 2, 4, 5]), stable: set([4, 5]) };
        let cases = [(set([3]), None), (set([4]), Some((3, 5))), (set([3, 5]), Some((3, 5)))];
        for (witnesses, wanted) in cases {
            let state = State { witnesses: Arc::new(witnesses), ..state() };
            assert_eq!(choose(&state, &set([1, 2, 3]), &set([3]), &sight), wanted);
        }
    }

    #[test]
    fn dead_voter_is_replaced_only_if_conditions_hold() {
        let with = |change: &dyn Fn(&mut gslb_state::DesiredRoles)| {
            let mut state = state();
            change(Arc::make_mut(&mut state.desired_roles));
            state
        };
        let role = |id: u64, role: DesiredRole| with(&move |r| r.roles.extend([(id, role)]));
        let drained = DesiredRole { learner: true, drained: true, replaced_by: None };
        let leaves = DesiredRole { replaced_by: Some(2), ..DesiredRole::default() };
        let votes = DesiredRole::default();
        let plain = Liveness { alive: set([1, 2, 4, 5]), stable: set([4, 5]) };
        let alone = Liveness { alive: set([1, 4, 5]), stable: set([4, 5]) };
        let fresh = Liveness { alive: set([1, 2, 4, 5]), stable: set([]) };
        let three = set([1, 2, 3]);
        let cases = [
            ("all is well", state(), &three, set([]), &plain, None),
            ("one is dead", state(), &three, set([3]), &plain, Some((3, 4))),
            ("the first is drained", role(4, drained), &three, set([3]), &plain, Some((3, 5))),
            ("one votes by itself", role(4, votes), &three, set([3]), &plain, Some((3, 5))),
            ("none is stable", state(), &three, set([3]), &fresh, None),
            ("no majority was heard", state(), &three, set([3]), &alone, None),
            ("too few voters", state(), &set([1, 3]), set([3]), &plain, None),
            ("already replaced", role(3, leaves), &three, set([3]), &plain, None),
            ("off", with(&|r| r.autopilot_off = true), &three, set([3]), &plain, None),
        ];
        for (case, state, voters, dead, sight, wanted) in cases {
            assert_eq!(choose(&state, voters, &dead, sight), wanted, "{case}");
        }
    }
}
