//! The rules for a witness that wins an election.
//!
//! A witness must be able to win, because it may be the only running voter with the newest log. It then replicates that
//! log, and transfers leadership as soon as a serving voter has caught up.

use super::membership_steps::{Liveness, may_lead};
use gslb_state::{Command, State};

/// Returns the voters to which the leader `own` may transfer leadership.
///
/// If no voter is eligible, a witness also accepts one that is drained or leaving, because such a voter can still do the
/// work of a leader.
pub(super) fn successors(
    state: &State,
    liveness: &Liveness,
    own: u64,
    voters: impl Iterator<Item = u64>,
) -> Vec<u64> {
    let (eligible, mut others): (Vec<u64>, Vec<u64>) =
        voters.partition(|id| may_lead(state, liveness, own, *id));
    if !eligible.is_empty() || !state.is_witness(own) {
        return eligible;
    }
    others.retain(|id| state.is_serving_member(*id) && liveness.alive.contains(id));
    others
}

/// Returns whether the leader checks a command against its serving set, or keeps a note of it for its own tasks. A
/// witness has neither, so it leaves such a command to the next leader.
pub(in crate::raft) fn needs_serving_leader(command: &Command) -> bool {
    matches!(
        command,
        Command::PutConfig(_)
            | Command::PutStaged(_)
            | Command::Revert(_)
            | Command::PutTransfer(_)
            | Command::AcceptTransfer(_)
            | Command::Retransfer(_)
            | Command::ForceLatency(_)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::test_cluster::{
        TestCluster, state_with_nodes, until, voters, wait_for_index, wait_until_founded, write,
    };
    use crate::raft::{Origin, Role};
    use gslb_state::DesiredRole;
    use gslb_state::command::AddWitness;
    use std::sync::Arc;

    const WITNESS: u64 = 3;

    #[test]
    fn witness_is_no_successor_and_accepts_a_drained_one() {
        let mut state = state_with_nodes(1..=3);
        Arc::make_mut(&mut state.witnesses).insert(WITNESS);
        let drained = DesiredRole { drained: true, ..DesiredRole::default() };
        Arc::make_mut(&mut state.desired_roles).roles.insert(1, drained);
        let found = |own, alive: &[u64]| {
            let liveness =
                Liveness { alive: alive.iter().copied().collect(), ..Liveness::default() };
            successors(&state, &liveness, own, 1..=3)
        };
        assert_eq!(found(WITNESS, &[1, 2, 3]), [2]);
        assert_eq!(found(WITNESS, &[1, 3]), [1]);
        assert!(found(WITNESS, &[3]).is_empty());
        assert!(found(1, &[1, 3]).is_empty());
        assert!(found(2, &[1, 2, 3]).is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn witness_with_the_newest_log_passes_it_on_and_hands_over() {
        let lab = TestCluster::new();
        let one = lab.start(1).await;
        let two = lab.start(2).await;
        let witness = lab.start(WITNESS).await;
        wait_until_founded(&one).await;
        one.add_node(Some(2), lab.record(2), Origin::new("test")).await.unwrap();
        let add = Command::AddWitness(AddWitness { record: lab.record(WITNESS) });
        one.propose(add, Origin::new("test")).await.unwrap();
        until(&one, "all three vote", |status, _| {
            voters(status) == [1, 2, 3] && status.joint_voters.len() < 2
        })
        .await;
        wait_for_index(&two, write(&one).await).await;
        two.close().await;
        let newest = write(&one).await;
        one.close().await;
        // Node 2 lacks an entry that the witness has, so only the witness can win the election.
        let two = lab.start(2).await;
        until(&two, "node 2 leads with the newest entry", |status, state| {
            status.role == Role::Leader && state.index >= newest
        })
        .await;
        assert!(write(&witness).await > newest);
        two.close().await;
        witness.close().await;
    }
}
