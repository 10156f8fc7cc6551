//! Plans the steps that bring Raft's membership in line with the committed state. A node that is recorded in the state
//! first becomes a learner, and then a voter once it has caught up and is stable. A replaced voter is demoted in the
//! same change that promotes its replacement.
//!
//! ```text
//!  recorded --- hello ---> learner --- caught up, stable ---> voter (seven at most)
//!                             ^                                 |  |
//!                             +---------- demoted --------------+  | replaced: one change, in which
//!                             +-- (autopilot: standby) ------------+ the other becomes a voter
//!  removed from the state, or its data directory retired ---> not a voter ---> not a member
//! ```
//!
//! The first three voters (the founders) are promoted as soon as they have caught up, because staying at one or two
//! voters is riskier than promoting an unstable node. A step removes a voter only if a majority of the remaining voters
//! is reachable.

use std::collections::{BTreeMap, BTreeSet};

use super::witness::successors;
use crate::raft::core::Metrics;
use crate::raft::types::Dial;
use gslb_state::State;

/// Maximum number of voters. Each additional voter slows every write and enlarges the quorum.
const VOTERS_MAX: usize = 7;

/// Up to this number of voters, learners are promoted as soon as they have caught up.
const FOUNDERS: usize = 3;

/// Maximum number of log entries that a learner may lag behind and still count as caught up.
const MAX_LAG_ENTRIES: u64 = 20;

/// One step towards the membership that the committed state specifies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::raft) enum Step {
    /// Complete a joint-consensus change that a previous leader left unfinished.
    FinishChange,
    /// Request a node's data directory UUID, then add the node as a learner.
    Add(u64, String),
    /// Promote a learner that has caught up to voter.
    Promote(u64),
    /// Demote the first node and promote the second node in one membership change.
    Swap(u64, u64),
    /// Demote a voter to learner.
    Demote(u64),
    /// Remove a voter from the membership.
    RemoveVoter(u64),
    RemoveLearner(u64),
    /// Remove a replaced node from the replicated state.
    Forget(u64),
    /// Transfer leadership to another voter, because this node must not remain leader.
    HandOver(u64),
    Move(u64, Dial),
}

/// The leader's recent observations of the members.
#[derive(Debug, Default)]
pub(in crate::raft) struct Liveness {
    /// The members that are responding, including this node.
    pub(in crate::raft) alive: BTreeSet<u64>,
    /// Learners that have stayed caught up with the log for long enough to count as stable.
    pub(in crate::raft) stable: BTreeSet<u64>,
}

/// Returns all pending steps, most urgent first.
pub(in crate::raft) fn steps(state: &State, metrics: &Metrics, liveness: &Liveness) -> Vec<Step> {
    let stored = &metrics.membership_config;
    // Allow only one membership change at a time. The previous change must be committed first.
    if stored.log_id() != metrics.committed_membership_config.log_id() {
        return Vec::new();
    }
    if stored.get_joint_config().len() > 1 {
        return vec![Step::FinishChange];
    }
    // Plan nothing until the founder has recorded itself, because the state lists no nodes before then.
    if state.nodes.is_empty() {
        return Vec::new();
    }
    let voters: BTreeSet<u64> = stored.voter_ids().collect();
    let members: BTreeMap<u64, &Dial> = stored.nodes().map(|(id, dial)| (*id, dial)).collect();
    let planner = Planner { state, metrics, liveness, voters: &voters };
    let mut due: Vec<Step> = planner.hand_over().into_iter().collect();
    for (id, dial) in &members {
        due.extend(planner.step_for_member(*id, dial));
    }
    for (id, record) in state.nodes.iter() {
        // A lost node is added once it has rejoined.
        if !members.contains_key(id) && !state.is_lost(*id) {
            due.push(Step::Add(*id, record.raft.clone()));
        }
    }
    due
}

struct Planner<'a> {
    state: &'a State,
    metrics: &'a Metrics,
    liveness: &'a Liveness,
    voters: &'a BTreeSet<u64>,
}

impl Planner<'_> {
    /// Returns a leadership transfer if this node is a witness, or is drained, removed, demoted or being replaced.
    fn hand_over(&self) -> Option<Step> {
        let own = self.metrics.id;
        let role = self.state.desired_roles.role(own);
        let leaves = !self.state.is_serving_member(own)
            || role.drained
            || role.learner
            || role.replaced_by.is_some_and(|by| self.voters.contains(&by) || self.is_ready(by));
        if leaves { self.next_leader().map(Step::HandOver) } else { None }
    }

    fn next_leader(&self) -> Option<u64> {
        let voters = self.voters.iter().copied();
        successors(self.state, self.liveness, self.metrics.id, voters).first().copied()
    }

    fn step_for_member(&self, id: u64, dial: &Dial) -> Option<Step> {
        let votes = self.voters.contains(&id);
        let is_retired = self.state.has_retired(id, &dial.data_uuid);
        let Some(record) = self.state.nodes.get(&id).filter(|_| !is_retired) else {
            // A leader never removes itself. It transfers leadership first.
            let step = if votes { Step::RemoveVoter(id) } else { Step::RemoveLearner(id) };
            return (id != self.metrics.id && (!votes || self.can_spare(id))).then_some(step);
        };
        if record.raft != dial.raft {
            let moved = Dial { raft: record.raft.clone(), data_uuid: dial.data_uuid.clone() };
            return Some(Step::Move(id, moved));
        }
        let role = self.state.desired_roles.role(id);
        match role.replaced_by {
            Some(by) if self.voters.contains(&by) => match (votes, role.learner) {
                (true, true) => self.demote(id),
                (_, false) => (id != self.metrics.id).then_some(Step::Forget(id)),
                (false, true) => None,
            },
            Some(by) if votes && self.is_ready(by) => match id == self.metrics.id {
                false => Some(Step::Swap(id, by)),
                // The voter to be replaced is this node, the leader. If no other voter can take over, promote the
                // replacement first, so that it can become leader.
                true => self.next_leader().is_none().then_some(Step::Promote(by)),
            },
            Some(_) if votes => None,
            _ if votes => role.learner.then(|| self.demote(id)).flatten(),
            _ => (!role.learner && self.may_vote(id)).then_some(Step::Promote(id)),
        }
    }

    /// Returns a demotion step, unless the voter is this node or is needed for the quorum.
    fn demote(&self, id: u64) -> Option<Step> {
        (id != self.metrics.id && self.can_spare(id)).then_some(Step::Demote(id))
    }

    /// Returns whether the voters other than `id` have a reachable majority.
    fn can_spare(&self, id: u64) -> bool {
        let rest = self.voters.iter().copied().filter(|voter| *voter != id).collect();
        has_majority(&rest, &self.liveness.alive)
    }

    /// Returns whether a learner should now be promoted as an additional voter.
    fn may_vote(&self, id: u64) -> bool {
        let is_replacement =
            self.state.desired_roles.roles.values().any(|s| s.replaced_by == Some(id));
        let is_initial_voter = self.voters.len() < FOUNDERS && has_caught_up(id, self.metrics);
        !is_replacement && self.voters.len() < VOTERS_MAX && (is_initial_voter || self.is_ready(id))
    }

    /// Returns whether a learner has been caught up for long enough to count as stable.
    fn is_ready(&self, id: u64) -> bool {
        self.liveness.stable.contains(&id)
    }
}

/// Returns whether the voter `id` is eligible to take over leadership from the node `own`.
pub(in crate::raft) fn may_lead(state: &State, liveness: &Liveness, own: u64, id: u64) -> bool {
    let role = state.desired_roles.role(id);
    let stays = state.is_serving_member(id) && !role.drained && !role.learner;
    id != own && stays && role.replaced_by.is_none() && liveness.alive.contains(&id)
}

/// Returns whether a majority of the voters is alive.
pub(in crate::raft) fn has_majority(voters: &BTreeSet<u64>, alive: &BTreeSet<u64>) -> bool {
    voters.intersection(alive).count() > voters.len() / 2
}

/// Returns whether a learner has replicated all or nearly all log entries.
pub(in crate::raft) fn has_caught_up(id: u64, metrics: &Metrics) -> bool {
    let matched = metrics.replication.as_ref().and_then(|all| all.get(&id)?.as_ref());
    matched.is_some_and(|matched| {
        matched.index + MAX_LAG_ENTRIES >= metrics.last_log_index.unwrap_or(u64::MAX)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::test_cluster::state_with_nodes;
    use crate::raft::types::{LeaderId, LogId, Membership, StoredMembership};
    use gslb_state::DesiredRole;
    use std::sync::Arc;

    /// Builds the Raft metrics of node 1 as leader, with the given voter sets and members.
    fn metrics(voters: &[&[u64]], members: &[u64]) -> Metrics {
        let dial = |id: &u64| (*id, Dial { raft: format!("n{id}:1"), data_uuid: String::new() });
        let nodes: BTreeMap<u64, Dial> = members.iter().map(dial).collect();
        let voters = voters.iter().map(|set| set.iter().copied().collect()).collect();
        let log_id = LogId { leader_id: LeaderId { term: 1, node_id: 1 }, index: 50 };
        let membership = Membership::new(voters, nodes).unwrap();
        let stored = Arc::new(StoredMembership::new(Some(log_id), membership));
        let mut metrics = Metrics::new_initial(1);
        metrics.last_log_index = Some(100);
        metrics.membership_config = Arc::clone(&stored);
        metrics.committed_membership_config = stored;
        metrics
    }

    /// Sets a node's replicated log index in the metrics.
    fn with_progress(mut metrics: Metrics, id: u64, index: u64) -> Metrics {
        let log_id = LogId { leader_id: LeaderId { term: 1, node_id: 1 }, index };
        metrics.replication = Some(BTreeMap::from([(id, Some(log_id))]));
        metrics
    }

    fn state(nodes: &[u64]) -> State {
        state_with_nodes(nodes.iter().copied())
    }

    fn with_roles(nodes: &[u64], roles: &[(u64, DesiredRole)]) -> State {
        let mut state = state(nodes);
        Arc::make_mut(&mut state.desired_roles).roles.extend(roles.iter().copied());
        state
    }

    fn learner(id: u64) -> (u64, DesiredRole) {
        (id, DesiredRole { learner: true, ..DesiredRole::default() })
    }

    fn drained(id: u64) -> (u64, DesiredRole) {
        (id, DesiredRole { drained: true, ..DesiredRole::default() })
    }

    fn replaced(id: u64, by: u64) -> (u64, DesiredRole) {
        (id, DesiredRole { replaced_by: Some(by), ..DesiredRole::default() })
    }

    /// Returns member observations in which nodes 1 to 8 are alive and the given learners are stable.
    fn stable(learners: &[u64]) -> Liveness {
        Liveness { alive: (1..=8).collect(), stable: learners.iter().copied().collect() }
    }

    /// Returns the pending steps when all nodes are alive and no learner is stable.
    fn due(state: &State, metrics: &Metrics) -> Vec<Step> {
        steps(state, metrics, &stable(&[]))
    }

    #[test]
    fn steps_for_membership_differences() {
        let seven: &[u64] = &[1, 2, 3, 4, 5, 6, 7];
        let eight: &[u64] = &[1, 2, 3, 4, 5, 6, 7, 8];
        let add = |id: u64| Step::Add(id, format!("n{id}:1"));
        let behind = |lacks: u64| with_progress(metrics(&[&[1]], &[1, 2]), 2, 100 - lacks);
        let eighth = with_progress(metrics(&[seven], eight), 8, 100);
        let half = metrics(&[&[1], &[1, 2]], &[1, 2]);
        let pair = || metrics(&[&[1, 2]], &[1, 2]);
        let removed = vec![Step::RemoveVoter(2), Step::RemoveLearner(3)];
        let mut taken_over = state(&[1, 2, 3]);
        Arc::make_mut(&mut taken_over.takeovers).lost.insert(2);
        let cases = [
            ("a lost node", taken_over, metrics(&[&[1]], &[1]), vec![add(3)]),
            ("all as it should be", state(&[1, 2]), pair(), vec![]),
            ("nobody recorded yet", state(&[]), metrics(&[&[1]], &[1]), vec![]),
            ("new nodes", state(&[1, 2, 3]), metrics(&[&[1]], &[1]), vec![add(2), add(3)]),
            ("a learner without word", state(&[1, 2]), metrics(&[&[1]], &[1, 2]), vec![]),
            ("a learner far behind", state(&[1, 2]), behind(MAX_LAG_ENTRIES + 1), vec![]),
            ("one caught up", state(&[1, 2]), behind(MAX_LAG_ENTRIES), vec![Step::Promote(2)]),
            ("an eighth voter", state(eight), eighth, vec![]),
            ("half a change", state(&[1, 2]), half, vec![Step::FinishChange]),
            ("removed ones", state(&[1]), metrics(&[&[1, 2]], &[1, 2, 3]), removed),
            ("the leader removed", state(&[2]), pair(), vec![Step::HandOver(2)]),
        ];
        for (case, state, metrics, wanted) in cases {
            assert_eq!(due(&state, &metrics), wanted, "{case}");
        }
    }

    #[test]
    fn steps_for_desired_roles() {
        let three = || metrics(&[&[1, 2, 3]], &[1, 2, 3]);
        let four = || metrics(&[&[1, 2, 3]], &[1, 2, 3, 4]);
        let swapped = || metrics(&[&[1, 3, 4]], &[1, 2, 3, 4]);
        let (all, few): (&[u64], &[u64]) = (&[1, 2, 3, 4], &[1, 2, 3]);
        let stands_in = DesiredRole { learner: true, drained: false, replaced_by: Some(4) };
        type Case<'c> = (&'c str, &'c [u64], &'c [(u64, DesiredRole)], Metrics, Vec<Step>);
        let cases: [Case<'_>; 11] = [
            ("demoted", all, &[learner(2)], four(), vec![Step::Demote(2)]),
            ("a fourth, not stable", all, &[], with_progress(four(), 4, 100), vec![]),
            ("stands by", all, &[learner(4)], four(), vec![]),
            ("replaced, too early", all, &[replaced(2, 4)], four(), vec![]),
            ("replaced and out", all, &[replaced(2, 4)], swapped(), vec![Step::Forget(2)]),
            ("stood in for", all, &[(2, stands_in)], swapped(), vec![]),
            ("replaced by a voter", few, &[replaced(2, 3)], three(), vec![Step::Forget(2)]),
            ("the leader drained", all, &[drained(1)], four(), vec![Step::HandOver(2)]),
            ("one is not", all, &[drained(1), drained(2)], four(), vec![Step::HandOver(3)]),
            ("all drained", few, &[drained(1), drained(2), drained(3)], three(), vec![]),
            ("the leader demoted", few, &[learner(1)], three(), vec![Step::HandOver(2)]),
        ];
        for (case, nodes, roles, metrics, wanted) in cases {
            assert_eq!(due(&with_roles(nodes, roles), &metrics), wanted, "{case}");
        }
    }

    #[test]
    fn stable_learner_is_promoted_or_swapped_in() {
        let all: &[u64] = &[1, 2, 3, 4];
        let four = || metrics(&[&[1, 2, 3]], all);
        assert_eq!(steps(&state(all), &four(), &stable(&[4])), vec![Step::Promote(4)]);
        let follows = with_roles(all, &[replaced(2, 4)]);
        assert_eq!(steps(&follows, &four(), &stable(&[4])), vec![Step::Swap(2, 4)]);
        let leads = with_roles(all, &[replaced(1, 4)]);
        assert_eq!(steps(&leads, &four(), &stable(&[4])), vec![Step::HandOver(2)]);
    }

    #[test]
    fn replaced_leader_hands_over_or_promotes_successor() {
        let replaced = |nodes: &[u64], by| with_roles(nodes, &[replaced(1, by)]);
        let three = metrics(&[&[1, 2, 3]], &[1, 2, 3]);
        assert_eq!(due(&replaced(&[1, 2, 3], 3), &three), vec![Step::HandOver(2)]);
        let pair = metrics(&[&[1, 2]], &[1, 2]);
        assert_eq!(due(&replaced(&[1, 2], 2), &pair), vec![Step::HandOver(2)]);
        let alone = metrics(&[&[1]], &[1, 2]);
        assert_eq!(due(&replaced(&[1, 2], 2), &alone), vec![], "2 is not stable yet");
        let ready = steps(&replaced(&[1, 2], 2), &alone, &stable(&[2]));
        assert_eq!(ready, vec![Step::Promote(2)]);
    }

    #[test]
    fn voter_needed_for_quorum_is_kept() {
        let liveness =
            |alive: &[u64]| Liveness { alive: alive.iter().copied().collect(), ..stable(&[]) };
        let three = metrics(&[&[1, 2, 3]], &[1, 2, 3]);
        for state in [with_roles(&[1, 2, 3], &[learner(2)]), state(&[1, 3])] {
            assert_eq!(steps(&state, &three, &liveness(&[1, 2])), vec![], "node 3 is unreachable");
            assert_eq!(
                steps(&state, &three, &liveness(&[1, 3])).len(),
                1,
                "only node 2 is unreachable"
            );
        }
    }

    #[test]
    fn no_steps_while_change_is_uncommitted() {
        let mut metrics = metrics(&[&[1]], &[1]);
        metrics.committed_membership_config = Arc::new(StoredMembership::default());
        assert_eq!(due(&state(&[1, 2]), &metrics), vec![]);
    }

    #[test]
    fn moved_node_keeps_its_data_uuid() {
        let mut state = state(&[1, 2]);
        Arc::make_mut(&mut state.nodes).get_mut(&2).unwrap().raft = "elsewhere:1".to_owned();
        let dial = Dial { raft: "elsewhere:1".to_owned(), data_uuid: String::new() };
        assert_eq!(due(&state, &metrics(&[&[1, 2]], &[1, 2])), vec![Step::Move(2, dial)]);
    }
}
