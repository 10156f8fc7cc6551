//! Refuses changes that would leave the cluster without a quorum.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::ServerState;
use tokio::time::{Instant, sleep};

use crate::raft::cluster::Cluster;
use crate::raft::core::Core;
use crate::raft::leader::membership_steps::{Liveness, has_majority, may_lead};
use gslb_state::{Command, RefusalCode, Reply, State};

/// Interval at which a new leader rechecks whether the other voters have responded.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

impl Cluster {
    /// Returns the reason why the leader would refuse a command for leaving too few live voters. The caller judges
    /// which voters are alive, because Raft tracks that only on the leader. An observer always returns `None`.
    pub fn majority_refusal(
        &self,
        command: &Command,
        is_alive: impl Fn(u64) -> bool,
    ) -> Option<String> {
        let voters: BTreeSet<u64> = self.core.metrics()?.membership_config.voter_ids().collect();
        let alive = voters.iter().copied().filter(|id| is_alive(*id)).collect();
        check(command, &self.state(), &voters, alive).err()
    }
}

impl Core {
    /// Refuses a command that would leave too few live voters. Waits up to one election timeout first, because a new
    /// leader may not have heard from the other voters yet.
    pub(in crate::raft) async fn guard_majority(&self, command: &Command) -> Result<(), Reply> {
        let deadline = Instant::now() + self.timers.election();
        loop {
            let Some(metrics) = self.metrics() else { return Ok(()) };
            if metrics.state != ServerState::Leader {
                return Ok(());
            }
            let voters = metrics.membership_config.voter_ids().collect();
            let alive = self.alive(&metrics);
            match check(command, &self.view.state(), &voters, alive) {
                Err(reason) if Instant::now() >= deadline => {
                    return Err(Reply::refused(RefusalCode::Conflict, reason));
                }
                Err(_) => sleep(POLL_INTERVAL).await,
                Ok(()) => return Ok(()),
            }
        }
    }
}

fn check(
    command: &Command,
    state: &State,
    voters: &BTreeSet<u64>,
    alive: BTreeSet<u64>,
) -> Result<(), String> {
    let (id, drains) = match command {
        Command::RemoveNode(remove) => (remove.id, false),
        Command::ReadmitNode(readmit) => (readmit.id, false),
        Command::SetDesiredRole(set) if set.learner == Some(true) && set.replaced_by.is_none() => {
            (set.id, false)
        }
        Command::SetDesiredRole(set) if set.drained == Some(true) => (set.id, true),
        _ => return Ok(()),
    };
    if !voters.contains(&id) {
        return Ok(());
    }
    let name = |id: &u64| state.nodes.get(id).map_or_else(|| id.to_string(), |r| r.name.clone());
    if drains {
        let sight = Liveness { alive, stable: BTreeSet::new() };
        if voters.iter().any(|next_leader| may_lead(state, &sight, id, *next_leader)) {
            return Ok(());
        }
        let advice = match voters.len() {
            1 => {
                "add another voter first, with gslbctl node add or node promote. \
                 It takes three voters to keep a quorum while one is stopped"
            }
            _ => "end another drain first, or start the unreachable voters",
        };
        return Err(format!("without {} no voter could become leader: {advice}", name(&id)));
    }
    // Do not count voters that are already being removed or demoted.
    let stays = |voter: &&u64| {
        **voter != id
            && state.nodes.contains_key(voter)
            && !state.desired_roles.role(**voter).learner
    };
    let rest: BTreeSet<u64> = voters.iter().filter(stays).copied().collect();
    let can_lead = |voter: &u64| state.is_serving_member(*voter) && alive.contains(voter);
    if has_majority(&rest, &alive) && !rest.iter().any(can_lead) {
        return Err(format!(
            "without {} the only reachable voters would be witnesses, which do not lead: add or start another voter first",
            name(&id)
        ));
    }
    if has_majority(&rest, &alive) {
        return Ok(());
    }
    if rest.is_empty() {
        return Err(format!("{} is the last voter: add another one first", name(&id)));
    }
    let unreachable: Vec<String> = rest.difference(&alive).map(name).collect();
    Err(format!(
        "without {} there would be {} voters, and a quorum needs {}, but these are unreachable: {}. \
         Start them, or remove them first. If they cannot return soon: gslbctl cluster take-over \
         --plan",
        name(&id),
        rest.len(),
        rest.len() / 2 + 1,
        unreachable.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::test_cluster::state_with_nodes;
    use gslb_state::DesiredRole;
    use gslb_state::command::{RemoveNode, SetDesiredRole};
    use std::sync::Arc;

    fn state(roles: &[(u64, DesiredRole)]) -> State {
        let mut state = state_with_nodes(1..=3);
        Arc::make_mut(&mut state.desired_roles).roles.extend(roles.iter().copied());
        state
    }

    #[test]
    fn quorum_breaking_change_is_refused_with_reason() {
        let remove = |id| Command::RemoveNode(RemoveNode { id });
        let role = |id, learner, drained| {
            let (replaced_by, reason) = (None, String::new());
            Command::SetDesiredRole(SetDesiredRole { id, learner, drained, replaced_by, reason })
        };
        let demote = |id| role(id, Some(true), None);
        let drain = |id| role(id, None, Some(true));
        let drained = DesiredRole { drained: true, ..DesiredRole::default() };
        let standby = DesiredRole { learner: true, ..DesiredRole::default() };
        let (three, two, one): (&[u64], &[u64], &[u64]) = (&[1, 2, 3], &[1, 2], &[1]);
        let witness = || State { witnesses: Arc::new([2].into()), ..state(&[]) };
        let cases = [
            ("the witness", remove(2), witness(), two, two, None),
            ("beside a witness", remove(1), witness(), two, two, Some("would be witnesses")),
            ("drained beside a witness", drain(1), witness(), two, two, Some("become leader")),
            ("one of three", remove(2), state(&[]), three, three, None),
            ("the silent one", remove(3), state(&[]), three, two, None),
            ("a needed one", remove(2), state(&[]), three, two, Some("unreachable: n3")),
            ("a needed one demoted", demote(2), state(&[]), three, two, Some("unreachable: n3")),
            ("one of two", remove(2), state(&[]), two, two, None),
            ("the last", demote(1), state(&[]), one, one, Some("n1 is the last voter")),
            ("the last wanted", remove(1), state(&[(2, standby)]), two, two, Some("last voter")),
            ("no voter", remove(3), state(&[]), two, two, None),
            ("drained", drain(1), state(&[]), three, three, None),
            ("the leader stays", drain(2), state(&[(3, drained)]), three, three, None),
            ("all drained", drain(1), state(&[(2, drained)]), two, two, Some("become leader")),
            ("alone", drain(1), state(&[]), one, one, Some("add another voter first")),
        ];
        for (case, command, state, voters, alive, expected) in cases {
            let set = |ids: &[u64]| ids.iter().copied().collect();
            let got = check(&command, &state, &set(voters), set(alive));
            match expected {
                None => assert_eq!(got, Ok(()), "{case}"),
                Some(reason) => {
                    assert!(got.clone().unwrap_err().contains(reason), "{case}: {got:?}")
                }
            }
        }
    }
}
