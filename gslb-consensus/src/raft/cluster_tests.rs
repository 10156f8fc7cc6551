//! Tests clusters of in-process nodes on a simulated network and clock.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;

use super::test_cluster::{
    STEP_TIMEOUT, TestCluster, poll_until, shutdown, until, voters, wait_for_index,
    wait_until_founded, write,
};
use super::*;
use crate::raft::transport::tests::large;
use gslb_state::command::PassTime;
use gslb_state::{Command, RefusalCode, Reply};

async fn pass_time(cluster: &Cluster, within: Duration) -> Result<Reply, ProposeError> {
    cluster.propose_within(Command::PassTime(PassTime {}), Origin::new("test"), within).await
}

#[tokio::test(start_paused = true)]
async fn node_added_early_does_not_take_founder_id() {
    let lab = TestCluster::new();
    let one = lab.start(1).await;
    let reply = one.add_node(None, lab.record(2), Origin::new("test")).await.unwrap();
    assert!(matches!(reply, Reply::Done { id: Some(2), .. }), "{reply:?}");
    assert_eq!(one.state().nodes.keys().copied().collect::<Vec<_>>(), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn single_founder_keeps_writes_across_restart() {
    let lab = TestCluster::new();
    let one = lab.start(1).await;
    wait_until_founded(&one).await;
    let index = write(&one).await;
    one.shutdown().await;
    // Read the state after shutdown, because the leader also writes entries on its own.
    let before = one.state();
    assert!(before.index >= index);
    let one = lab.start(1).await;
    // The state is restored before `start` returns, without help from other nodes.
    assert!(one.state().index >= index);
    assert_eq!(one.state().sessions, before.sessions);
    assert!(write(&one).await > index);
    one.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn write_through_follower_reaches_every_node() {
    let lab = TestCluster::new();
    let nodes = lab.start_three().await;
    let origin = Origin::new("ann");
    let propose = || nodes[2].propose(Command::PassTime(PassTime {}), origin.clone());
    let reply = propose().await.unwrap();
    // A retry returns the first reply and changes nothing.
    assert_eq!(propose().await.unwrap(), reply);
    let Reply::Done { revision, .. } = reply else { panic!("{reply:?}") };
    for node in &nodes {
        wait_for_index(node, revision.index).await;
        assert!(node.linearizable().await.unwrap().index >= revision.index);
    }
    // A handler of the daemon's own HTTP routes can identify the calling node.
    let (status, body) = nodes[1].peer(3).get("/node/v1/who").await.unwrap();
    assert_eq!((status, &body[..]), (200, &b"node 2"[..]));
    shutdown(nodes).await;
}

#[tokio::test(start_paused = true)]
async fn cluster_survives_leader_loss_and_leader_catches_up() {
    let lab = TestCluster::new();
    let [one, two, three] = lab.start_three().await;
    let index = write(&one).await;
    one.close().await;
    let later = write(&two).await;
    assert!(later > index);
    wait_for_index(&three, later).await;
    let one = lab.start(1).await;
    assert!(one.state().index >= index, "the committed state is available immediately");
    wait_for_index(&one, later).await;
    let last = write(&one).await;
    wait_for_index(&two, last).await;
    shutdown([one, two, three]).await;
}

#[tokio::test(start_paused = true)]
async fn leader_transfer_and_voter_removal() {
    let lab = TestCluster::new();
    let [one, two, three] = lab.start_three().await;
    one.transfer_leader(2).await.unwrap();
    three.transfer_leader(9).await.unwrap_err();
    until(&three, "node 2 leads", |s, _| s.leader == Some(2)).await;
    // A leader that is being removed transfers leadership first.
    three.remove_node(2, Origin::new("test")).await.unwrap();
    until(&three, "node 2 is no member", |s, _| {
        voters(s) == [1, 3] && s.members.len() == 2 && s.leader.is_some_and(|id| id != 2)
    })
    .await;
    let index = write(&three).await;
    wait_for_index(&one, index).await;
    shutdown([one, two, three]).await;
}

#[tokio::test(start_paused = true)]
async fn node_without_quorum_refuses_writes_and_keeps_state() {
    let lab = TestCluster::new();
    let [one, two, three] = lab.start_three().await;
    let index = write(&one).await;
    wait_for_index(&three, index).await;
    shutdown([one, two]).await;
    let error = pass_time(&three, STEP_TIMEOUT).await.unwrap_err();
    assert!(
        matches!(error, ProposeError::NoQuorum { .. } | ProposeError::Unknown { .. }),
        "{error:?}"
    );
    // The node has now detected the loss of the quorum, so it refuses the next write immediately.
    let error = pass_time(&three, STEP_TIMEOUT).await.unwrap_err();
    assert!(matches!(error, ProposeError::NoQuorum { .. }), "{error:?}");
    assert!(three.linearizable().await.is_err());
    assert!(three.state().index >= index);
    three.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn late_joiner_catches_up_by_snapshot() {
    let lab = TestCluster::new();
    let one = lab.start(1).await;
    for _ in 0..20 {
        write(&one).await;
    }
    let index = write(&one).await;
    one.purge_for_test().await;
    let two = lab.start(2).await;
    one.add_node(Some(2), lab.record(2), Origin::new("test")).await.unwrap();
    until(&two, "it votes", |s, _| voters(s) == [1, 2]).await;
    wait_for_index(&two, index).await;
    assert!(std::fs::read_dir(lab.data(2).join("snapshots")).unwrap().count() > 0);
    // The state received in the snapshot survives a restart.
    two.shutdown().await;
    let two = lab.start(2).await;
    assert!(two.state().index >= index);
    shutdown([one, two]).await;
}

#[tokio::test(start_paused = true)]
async fn large_command_is_purged_after_snapshot() {
    let lab = TestCluster::new();
    let one = lab.start(1).await;
    write(&one).await;
    let reply = one.propose_within(large(150), Origin::new("test"), STEP_TIMEOUT).await.unwrap();
    let Reply::Done { revision, .. } = reply else { panic!("{reply:?}") };
    one.purged_for_test(revision.index).await;
    // The configuration survives a restart from the snapshot, and reaches a node that joins later.
    let before = one.state();
    one.shutdown().await;
    let one = lab.start(1).await;
    assert_eq!(one.state().config, before.config);
    write(&one).await;
    let two = lab.start(2).await;
    one.add_node(Some(2), lab.record(2), Origin::new("test")).await.unwrap();
    wait_for_index(&two, revision.index).await;
    assert_eq!(two.state().config, before.config);
    shutdown([one, two]).await;
}

#[tokio::test(start_paused = true)]
async fn wiped_node_cannot_rejoin_with_old_id() {
    let lab = TestCluster::new();
    let [one, two, three] = lab.start_three().await;
    let index = write(&one).await;
    wait_for_index(&three, index).await;
    three.shutdown().await;
    std::fs::remove_dir_all(lab.data(3)).unwrap();
    let three = lab.start(3).await;
    // The other nodes keep working, and replicate nothing to the wiped node.
    let index = write(&two).await;
    wait_for_index(&one, index).await;
    assert_eq!(three.state().index, 0);
    assert_eq!(three.status().term, 0);
    until(&three, "the node detects the wrong data directory", |s, _| s.has_wrong_data_folder)
        .await;
    assert!(!one.status().has_wrong_data_folder);
    shutdown([one, two, three]).await;
}

#[tokio::test(start_paused = true)]
async fn raft_restarts_after_disk_failure() {
    let lab = TestCluster::new();
    let one = lab.start(1).await;
    wait_until_founded(&one).await;
    let index = write(&one).await;
    one.fail_disk_for_test();
    // The node reports only briefly that Raft has halted, so watch its status during the write.
    let (written, ()) = tokio::join!(
        pass_time(&one, Duration::from_millis(500)),
        until(&one, "the node reports why Raft halted", |s, _| s.halted.is_some()),
    );
    let error = written.unwrap_err();
    assert!(matches!(error, ProposeError::Unknown { .. }), "{error:?}");
    assert!(one.state().index >= index, "the state stays");
    until(&one, "it leads again", |s, _| s.role == Role::Leader && s.halted.is_none()).await;
    assert!(write(&one).await > index);
    one.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn unknown_command_halts_and_is_never_skipped() {
    let lab = TestCluster::new();
    let one = lab.start(1).await;
    let index = write(&one).await;
    one.poison_for_test();
    let halted =
        |s: &RaftStatus| s.halted.as_ref().is_some_and(|reason| reason.contains("upgraded"));
    until(&one, "the node reports that Raft halted", |s, _| halted(s)).await;
    let error = pass_time(&one, Duration::from_secs(1)).await.unwrap_err();
    assert!(matches!(error, ProposeError::Stopped { .. }), "{error:?}");
    assert!(one.state().index >= index);
    one.shutdown().await;
    // After a restart, the node again halts at the unknown command, and serves the state from before that command.
    let one = lab.start(1).await;
    assert!(one.state().index >= index);
    assert!(halted(&one.status()), "{:?}", one.status());
    one.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn command_refused_by_gate_is_not_committed() {
    let lab = TestCluster::new();
    let gate: Gate = Arc::new(|_, proposal| match &proposal.command {
        Command::AddNode(_) => Err(Reply::refused(RefusalCode::Invalid, "not here")),
        _ => Ok(()),
    });
    let one = lab.start_with(1, Some(gate)).await.unwrap();
    wait_until_founded(&one).await;
    let index = write(&one).await;
    let reply = one.add_node(None, lab.record(2), Origin::new("x")).await.unwrap();
    assert!(matches!(reply, Reply::Refused { code: RefusalCode::Invalid, .. }), "{reply:?}");
    assert_eq!(write(&one).await, index + 1);
    one.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn founder_with_lost_data_refuses_to_start() {
    let lab = TestCluster::new();
    lab.start(1).await.shutdown().await;
    std::fs::remove_dir_all(lab.data(1)).unwrap();
    let Err(error) = lab.start_with(1, None).await else {
        panic!("the founder started a second cluster")
    };
    assert!(matches!(error, StartError::Open(OpenError::Missing { .. })), "{error}");
}

#[tokio::test(start_paused = true)]
async fn leader_transfers_leadership_on_shutdown() {
    let lab = TestCluster::new();
    let [one, two, three] = lab.start_three().await;
    let index = write(&one).await;
    wait_for_index(&two, index).await;
    wait_for_index(&three, index).await;
    let term = one.status().term;

    let stopping = Instant::now();
    one.shutdown().await;
    until(&two, "another node leads", |s, _| s.leader.is_some_and(|id| id != 1)).await;
    assert!(write(&two).await > index);
    assert_eq!(two.status().term, term + 1);
    // An ordinary election would first wait for several missing heartbeats.
    assert!(stopping.elapsed() < two.timers().heartbeat() * 2, "{:?}", stopping.elapsed());
    shutdown([two, three]).await;
}

/// 400 days, in ms.
const FAR_MS: i64 = 400 * 86_400_000;

#[tokio::test(start_paused = true)]
async fn leader_with_skewed_clock_expires_nothing_and_steps_down() {
    let lab = TestCluster::new();
    let [one, two, three] = lab.start_three().await;
    write(&one).await;
    let begun = one.state().time_ms;
    assert!(begun > 0);
    for far in [FAR_MS, -FAR_MS] {
        // Make node 1 the leader while its clock is correct, and then skew its clock.
        if one.status().leader != Some(1) {
            lab.ahead_ms[1].store(0, Ordering::Relaxed);
            let in_order = |s: &RaftStatus| s.role == Role::Leader && s.clocks_apart_s.is_empty();
            until_any(&[&two, &three], "no clock skew is reported", in_order).await;
            two.transfer_leader(1).await.unwrap();
            write(&one).await;
        }
        lab.ahead_ms[1].store(far, Ordering::Relaxed);
        write(&one).await;
        let cluster_time_ms = one.state().time_ms;
        assert!((begun..begun + 600_000).contains(&cluster_time_ms), "{begun} {cluster_time_ms}");
        until(&two, "another leads", |s, _| s.leader.is_some_and(|id| id != 1)).await;
        let reported_skew = |s: &RaftStatus| s.clocks_apart_s.get(&1).copied();
        until_any(&[&two, &three], "the new leader reports the skewed clock", |s| {
            reported_skew(s).is_some_and(|s| (s - far / 1_000).abs() < 600)
        })
        .await;
        // When the skewed node becomes leader again, even its first command carries the other nodes' time. Ignore the
        // result of the transfer, because the node may step down again before the transfer is observed.
        let _ = two.transfer_leader(1).await;
        write(&one).await;
        let cluster_time_ms = three.linearizable().await.unwrap().time_ms;
        assert!((begun..begun + 600_000).contains(&cluster_time_ms), "{begun} {cluster_time_ms}");
        until(&two, "another leads again", |s, _| s.leader.is_some_and(|id| id != 1)).await;
    }
    shutdown([one, two, three]).await;
}

async fn until_any(nodes: &[&Cluster], condition: &str, done: impl Fn(&RaftStatus) -> bool) {
    poll_until(nodes[0], condition, || nodes.iter().any(|node| done(&node.status()))).await;
}
