//! Tests that a cluster of an old format generation is raised through the log, and that a raise is a barrier.

use std::sync::Arc;

use super::disk::snapshots::SnapshotDir;
use super::test_cluster::{
    TestCluster, commit, poll_until, shutdown, until, wait_for_index, write,
};
use super::{Cluster, Origin, ProposeError};
use gslb_state::command::{FinishUpgrade, PassTime, SetGeneration};
use gslb_state::{Command, Generation, State};

const OLD: Generation = Generation::FIFTEENTH;

/// Leaves three stopped members, whose data is a snapshot of the same entry at `generation`.
async fn stopped_cluster(generation: Generation) -> TestCluster {
    let lab = TestCluster::new();
    let nodes = lab.start_three().await;
    let index = write(&nodes[0]).await;
    for node in &nodes {
        wait_for_index(node, index).await;
        node.purge_for_test().await;
    }
    shutdown(nodes).await;

    for id in 1..=3 {
        let snapshots = SnapshotDir::open(lab.data(id).join("snapshots")).unwrap();
        let (meta, state, _) = snapshots.newest().unwrap().unwrap();
        snapshots.write(&meta, &State { generation, log_hash: None, ..state }).unwrap();
    }
    lab
}

fn newest_snapshot(lab: &TestCluster, id: u64) -> State {
    let snapshots = SnapshotDir::open_without_cleanup(lab.data(id).join("snapshots"));
    snapshots.newest().unwrap().unwrap().1
}

/// Returns the log indexes of the audited raises of the generation.
fn raises(state: &State) -> Vec<u64> {
    let raises = state.audit.entries.iter().filter(|entry| entry.after.starts_with("generation"));
    raises.map(|entry| entry.index).collect()
}

fn purged_index(node: &Cluster) -> Option<u64> {
    node.core.metrics()?.purged.map(|id| id.index)
}

async fn wait_for_barrier(node: &Cluster, raise: u64) {
    poll_until(node, "the log is purged", || purged_index(node) == Some(raise)).await;
}

#[tokio::test(start_paused = true)]
async fn quorum_raises_an_old_cluster_and_a_lagging_member_gets_a_snapshot() {
    let lab = stopped_cluster(OLD).await;
    let [one, two] = [lab.start(1).await, lab.start(2).await];
    let written = write(&two).await;
    wait_for_index(&one, written).await;

    let state = one.state();
    let [_founding, raise] = raises(&state)[..] else { panic!("{:?}", raises(&state)) };
    assert!(raise < written, "the command has waited for the raise");
    assert_eq!(state.stored().generation, Generation::FLOOR);
    for (id, node) in [(1, &one), (2, &two)] {
        wait_for_barrier(node, raise).await;
        assert_eq!(newest_snapshot(&lab, id).generation, Generation::FLOOR);
    }

    let three = lab.start(3).await;
    let index = write(&three).await;
    for node in [&one, &two, &three] {
        until(node, "all have the same revision", |_, state| state.index == index).await;
        assert_eq!(node.state().encode(), one.state().encode());
        assert_eq!(raises(&node.state()).len(), 2, "no member raises it again");
    }
    assert!(purged_index(&three) >= Some(raise));
    shutdown([one, two, three]).await;
}

#[tokio::test(start_paused = true)]
async fn member_without_a_quorum_serves_a_raised_copy_and_stores_the_original() {
    let lab = stopped_cluster(OLD).await;
    let stored = newest_snapshot(&lab, 1);
    let one = lab.start(1).await;

    let served = one.state();
    assert_eq!(served.generation, Generation::FLOOR);
    assert_eq!(served.stored(), &stored);
    assert_eq!(one.core.view.committed().1, Arc::new(stored.clone()));

    let refused = one.propose(Command::PassTime(PassTime {}), Origin::new("test")).await;
    assert!(matches!(refused, Err(ProposeError::NoQuorum { .. } | ProposeError::NoLeader)));
    one.shutdown().await;
    assert_eq!(newest_snapshot(&lab, 1), stored);
}

#[tokio::test(start_paused = true)]
async fn finished_upgrade_is_a_barrier() {
    let lab = stopped_cluster(Generation::FLOOR).await;
    let nodes = [lab.start(1).await, lab.start(2).await, lab.start(3).await];
    write(&nodes[0]).await;
    assert_eq!(nodes[0].state().generation, Generation::FLOOR, "it waits for the operator");

    let raise = SetGeneration { to: Generation::NEWEST };
    let finish = Command::FinishUpgrade(FinishUpgrade { raise, reason: String::new() });
    let finished = commit(&nodes[0], finish).await.index;
    for (id, node) in (1..).zip(&nodes) {
        wait_for_barrier(node, finished).await;
        assert_eq!(newest_snapshot(&lab, id).generation, Generation::NEWEST);
    }
    shutdown(nodes).await;
}

#[tokio::test(start_paused = true)]
async fn new_cluster_needs_no_barrier() {
    let lab = TestCluster::new();
    let nodes = lab.start_three().await;
    write(&nodes[0]).await;
    assert_eq!(nodes[0].state().generation, Generation::NEWEST);
    assert_eq!(nodes.each_ref().map(purged_index), [None; 3]);
    shutdown(nodes).await;
}
