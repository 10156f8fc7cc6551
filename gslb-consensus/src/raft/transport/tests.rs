//! Tests that a slow link, a stalled snapshot or a flood of commands does not block other traffic.

use std::assert_matches;
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use crate::pieces::tests::noise;
use crate::raft::changes::large_config_tests::one_zone;
use crate::raft::leader::wall_clock::ms;
use crate::raft::test_cluster::{
    LinkFault, STEP_TIMEOUT, TestCluster, commit, poll_until, shutdown, until, voters,
    wait_for_index, wait_until_founded, write,
};
use crate::raft::*;
use gslb_model::digest::hex;
use gslb_model::limits::PROPOSALS_MAX;
use gslb_state::command::PassTime;
use gslb_state::{Command, Proof, Reply};

/// Builds a configuration with `records` records of 60,000 bytes each, which cannot be compressed.
pub(in crate::raft) fn large(records: usize) -> Command {
    let record =
        |number| format!("x{number} TYPE65280 \\# 60000 {}\n", hex(&noise(number, 60_000)));
    Command::PutConfig(one_zone((0..records).map(record)))
}

/// Starts two voters with a large state and a purged log, so that a third node needs a snapshot.
pub(super) async fn start_two_with_snapshot(lab: &TestCluster, records: usize) -> [Cluster; 2] {
    let one = lab.start(1).await;
    let two = lab.start(2).await;
    wait_until_founded(&one).await;
    lab.add_member(&one, 2).await;
    until(&one, "two nodes vote", |status, _| voters(status) == [1, 2]).await;

    commit(&one, large(records)).await;
    one.purge_for_test().await;
    [one, two]
}

pub(super) async fn wait_for_snapshot(three: &Cluster) {
    until(three, "node 3 has the snapshot and votes", |status, state| {
        voters(status) == [1, 2, 3] && !state.config.zones.is_empty()
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn stalled_snapshot_delays_neither_heartbeats_nor_log() {
    let lab = TestCluster::new();
    let [one, two] = start_two_with_snapshot(&lab, 2).await;
    lab.network().set_fault(3, LinkFault::BlackHole);
    let three = lab.start(3).await;
    lab.add_member(&one, 3).await;
    until(&three, "node 3 follows the leader", |status, _| status.leader == Some(1)).await;
    poll_until(&one, "the snapshot is being sent", || one.core.sending.available_permits() == 0)
        .await;

    let term = one.status().term;
    let timers = one.timers();
    let stalled_at = Instant::now();
    while stalled_at.elapsed() < timers.election() * 2 {
        let write_start = Instant::now();
        write(&one).await;
        assert!(write_start.elapsed() < timers.heartbeat(), "{:?}", write_start.elapsed());
        assert!(three.status().quorum_age_ms.unwrap() < ms(timers.election()));
        sleep(timers.heartbeat() / 4).await;
    }
    assert_eq!([one.status().term, three.status().term], [term; 2]);
    assert!(three.state().config.zones.is_empty(), "the snapshot is not there yet");

    lab.network().repair(3);
    wait_for_snapshot(&three).await;
    shutdown([one, two, three]).await;
}

/// Starts three voters, and then gives the links to the `affected` nodes a fault. Node 1 leads.
async fn voters_behind(lab: &TestCluster, affected: &[u64], fault: LinkFault) -> [Cluster; 3] {
    let nodes = lab.start_three().await;
    for node in &nodes {
        wait_until_founded(node).await;
    }
    for id in affected {
        lab.network().set_fault(*id, fault);
    }
    nodes
}

/// Proposes a command in a task of its own.
fn send(node: &Cluster, command: Command, proof: Proof) -> JoinHandle<Result<Reply, ProposeError>> {
    let mut origin = Origin::new("ann");
    origin.caller.proof = proof;
    let node = node.clone();
    tokio::spawn(async move { node.propose_within(command, origin, STEP_TIMEOUT).await })
}

#[tokio::test(start_paused = true)]
async fn small_change_overtakes_a_large_one_on_a_slow_link() {
    let lab = TestCluster::new();
    let [one, two, three] = voters_behind(&lab, &[3], LinkFault::Slow(100_000)).await;
    let put = send(&two, large(14), Proof::Node);

    // The link needs 8 s. If the chunks blocked the log, at most one change per chunk would arrive in that time.
    let mut overtaking = 0;
    while !put.is_finished() {
        let is_under_way = one.state().staged.bytes() > 0;
        wait_for_index(&three, write(&one).await).await;
        overtaking += usize::from(is_under_way && three.state().config.zones.is_empty());
        sleep(Duration::from_millis(100)).await;
    }
    assert_matches!(put.await.unwrap(), Ok(Reply::Done { .. }));
    assert!(overtaking > 8, "only {overtaking} changes");

    until(&three, "node 3 has the zone", |_, state| !state.config.zones.is_empty()).await;
    shutdown([one, two, three]).await;
}

#[tokio::test(start_paused = true)]
async fn leader_whose_entries_reach_no_quorum_steps_down() {
    let lab = TestCluster::new();
    let [one, two, three] = voters_behind(&lab, &[2, 3], LinkFault::BlackHole).await;
    let records = std::iter::once(format!("x TYPE65280 \\# 30000 {}\n", "5a".repeat(30_000)));
    let command = Command::PutConfig(one_zone(records));

    // One attempt only, or the command would block the next leader too.
    let once = Duration::from_millis(500);
    one.propose_within(command, Origin::new("test"), once).await.unwrap_err();
    until(&two, "another node leads", |status, _| status.leader.is_some_and(|id| id != 1)).await;
    write(&two).await;
    shutdown([one, two, three]).await;
}

#[tokio::test(start_paused = true)]
async fn excess_commands_are_refused_as_busy() {
    let lab = TestCluster::new();
    let one = lab.start(1).await;
    wait_until_founded(&one).await;
    let command = Command::PassTime(PassTime {});
    let operator = Proof::AdminCertificate;

    // The tasks start in order, and no command is committed before the clock advances.
    let mut admitted: Vec<_> =
        (0..PROPOSALS_MAX).map(|_| send(&one, command.clone(), operator)).collect();
    let excess = send(&one, command.clone(), operator);
    admitted.push(send(&one, command.clone(), Proof::Node));

    assert_eq!(excess.await.unwrap(), Err(ProposeError::Busy));
    for reply in admitted {
        assert_matches!(reply.await.unwrap(), Ok(Reply::Done { .. }));
    }
    assert_matches!(send(&one, command, operator).await.unwrap(), Ok(Reply::Done { .. }));
    one.shutdown().await;
}
