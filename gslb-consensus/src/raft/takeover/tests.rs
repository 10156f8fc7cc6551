//! Tests of takeovers on in-process clusters. A stopped node stands for a lost site.

use std::assert_matches;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::branch::Branch;
use super::coordinator::FreezeRequest;
use crate::raft::disk::log::{DataDir, reset_log};
use crate::raft::test_cluster::{
    TestCluster, poll_until, shutdown, until, voters, wait_for_index, wait_until_founded, write,
};
use crate::raft::{Cluster, Origin, Role, TakeoverError, TakeoverStatus, Verdict, verify_data};
use gslb_state::command::PutToken;
use gslb_state::takeover::{Author, ConflictReason, TakeoverRequest};
use gslb_state::{Caller, Command, Grant, Proof, RefusalCode, Reply};

fn origin(proof: Proof) -> Origin {
    Origin { caller: Caller { proof, ..Caller::default() }, ..Origin::new("ann") }
}

fn admin() -> Origin {
    origin(Proof::AdminCertificate)
}

async fn start_three(lab: &TestCluster) -> [Cluster; 3] {
    let nodes = lab.start_three().await;
    for node in &nodes {
        wait_until_founded(node).await;
    }
    nodes
}

/// Stops nodes without a leadership transfer.
async fn kill(nodes: impl IntoIterator<Item = Cluster>) {
    let nodes: Vec<Cluster> = nodes.into_iter().collect();
    futures::future::join_all(nodes.iter().map(Cluster::close)).await;
}

/// Commits an operator's change, which creates the token `name`.
async fn change(node: &Cluster, name: &str) -> u64 {
    write(node).await;
    let put = PutToken {
        name: name.to_owned(),
        sha256: gslb_model::digest::sha256(name.as_bytes()),
        grant: Grant::new(gslb_state::Role::Viewer),
        for_ms: None,
        reason: String::new(),
    };
    match node.propose(Command::PutToken(put), admin()).await {
        Ok(Reply::Done { revision, .. }) => revision.index,
        other => panic!("{other:?}"),
    }
}

fn changes(node: &Cluster) -> Vec<String> {
    node.state().access.tokens.keys().cloned().collect()
}

async fn take_over(node: &Cluster) {
    node.take_over(admin(), "site lost".to_owned()).await.unwrap();
}

async fn choose(via: &Cluster, node: &str) -> Result<super::ChoicePlan, TakeoverError> {
    via.choose_side(node.to_owned(), admin(), "sites reunited".to_owned()).await
}

async fn until_status(node: &Cluster, done: impl Fn(&TakeoverStatus) -> bool) -> TakeoverStatus {
    poll_until(node, "the takeover status has changed", || done(&node.takeover_status())).await;
    node.takeover_status()
}

async fn conflict_reason(node: &Cluster) -> ConflictReason {
    until_status(node, |status| !status.conflicts.is_empty()).await.conflicts.remove(0).reason
}

/// Waits until the nodes are the voters of one cluster without lost nodes, and checks that their states are equal.
async fn assert_united(nodes: &[&Cluster]) {
    let ids: Vec<u64> = nodes.iter().map(|node| node.status().node_id).collect();
    for node in nodes {
        until(node, "all nodes have rejoined", |status, state| {
            voters(status) == ids && !state.lineage().0.is_empty() && !state.rollovers_paused()
        })
        .await;
    }
    let index = write(nodes[0]).await;
    let is_united =
        |node: &&Cluster| node.state().index >= index && node.state() == nodes[0].state();
    poll_until(nodes[0], "the states are equal", || nodes.iter().all(is_united)).await;
    for node in nodes {
        assert_eq!(node.takeover_status(), TakeoverStatus::default());
    }
}

#[tokio::test(start_paused = true)]
async fn survivor_takes_over_and_lost_nodes_rejoin() {
    let lab = TestCluster::new();
    let [one, two, three] = start_three(&lab).await;
    // Node 4 is recorded, but first starts after the takeover.
    one.add_node(Some(4), lab.record(4), admin()).await.unwrap();
    wait_for_index(&three, change(&one, "before").await).await;
    let refused = three.take_over(admin(), "test".to_owned()).await;
    assert_matches!(refused, Err(TakeoverError::QuorumReachable { .. }));
    assert_eq!(choose(&three, "node-3").await, Err(TakeoverError::NoConflict));
    kill([one, two]).await;

    let before = three.state();
    let plan = three.plan_takeover(admin()).await.unwrap();
    assert_eq!(plan.lost.keys().copied().collect::<Vec<_>>(), [1, 2, 4]);
    let refused = three.take_over(origin(Proof::UserCertificate), "test".to_owned()).await;
    assert_matches!(refused, Err(TakeoverError::Refused { code: RefusalCode::Forbidden, .. }));
    assert_eq!(three.state(), before);
    assert_eq!(three.take_over(admin(), "site lost".to_owned()).await, Ok(plan));
    assert_eq!(three.state().history, before.history + 1);
    change(&three, "after").await;

    // The lost nodes form a quorum of their own before they meet the survivor.
    kill([three]).await;
    let one = lab.start(1).await;
    let two = lab.start(2).await;
    write(&one).await;
    let three = lab.start(3).await;
    let four = lab.start(4).await;
    assert_united(&[&one, &two, &three, &four]).await;
    assert_eq!(changes(&one), ["after", "before"]);
    shutdown([one, two, three, four]).await;
    assert!(!verify_data(&lab.data(1)).unwrap().has(Verdict::Damaged));
    assert_eq!(changes(&lab.start(1).await), ["after", "before"]);
}

#[tokio::test(start_paused = true)]
async fn takeover_uses_the_newest_log_and_can_be_repeated() {
    let lab = TestCluster::new();
    let [one, two, three] = start_three(&lab).await;
    let four = lab.start(4).await;
    one.add_node(Some(4), lab.record(4), admin()).await.unwrap();
    until(&four, "node 4 votes", |status, _| voters(status) == [1, 2, 3, 4]).await;
    kill([four]).await;
    let leader = one.status().leader.unwrap();
    if leader != 3 {
        one.transfer_leader(3).await.unwrap();
    }
    change(&three, "committed").await;
    kill([one, two]).await;
    // The leader appends this change to its log, but cannot commit it.
    let put = PutToken {
        name: "tail".to_owned(),
        sha256: [7; 32],
        grant: Grant::new(gslb_state::Role::Viewer),
        for_ms: None,
        reason: String::new(),
    };
    three
        .propose_within(Command::PutToken(put), admin(), Duration::from_secs(1))
        .await
        .unwrap_err();
    assert_eq!(changes(&three), ["committed"]);
    // Restart node 3, so that it no longer leads and cannot replicate to node 4.
    kill([three]).await;
    let three = lab.start(3).await;
    let four = lab.start(4).await;

    let done = four.take_over(admin(), "site lost".to_owned()).await.unwrap();
    assert_eq!((done.source, done.survivors.len(), done.pending.len()), (3, 2, 0));
    assert_eq!(changes(&four), ["committed", "tail"]);
    until(&three, "both survivors vote", |status, _| voters(status) == [3, 4]).await;

    kill([four]).await;
    take_over(&three).await;
    let one = lab.start(1).await;
    let two = lab.start(2).await;
    let four = lab.start(4).await;
    assert_united(&[&one, &two, &three, &four]).await;
    assert_eq!(one.state().lineage().0.len(), 2);
    shutdown([one, two, three, four]).await;
}

#[tokio::test(start_paused = true)]
async fn wiped_voter_is_no_quorum_and_removed_lost_node_stops_raft() {
    let lab = TestCluster::new();
    let [one, two, three] = start_three(&lab).await;
    kill([one, two]).await;
    std::fs::remove_dir_all(lab.data(2)).unwrap();
    let two = lab.start(2).await;
    take_over(&three).await;
    three.remove_node(1, admin()).await.unwrap();
    assert_united(&[&two, &three]).await;

    let one = lab.start(1).await;
    assert_eq!(until_status(&one, |status| status.is_removed).await.discarded, None);
    let removed = TakeoverError::Removed { node: "node-1".to_owned() };
    assert_eq!(one.plan_takeover(admin()).await, Err(removed));
    assert!(one.core.standing_for(3).log.is_none());
    assert_united(&[&two, &three]).await;
    shutdown([one, two, three]).await;
}

/// Returns nodes 1 and 2 with the change `old`. Node 3 has taken over and made the change `new`, and is stopped.
async fn split(lab: &TestCluster) -> [Cluster; 2] {
    let [one, two, three] = start_three(lab).await;
    kill([one, two]).await;
    take_over(&three).await;
    change(&three, "new").await;
    kill([three]).await;
    let one = lab.start(1).await;
    let two = lab.start(2).await;
    change(&one, "old").await;
    [one, two]
}

#[tokio::test(start_paused = true)]
async fn unsafe_return_waits_for_a_choice_and_saves_the_changes() {
    let lab = TestCluster::new();
    let [one, two] = split(&lab).await;
    let observer = lab.add_observer(&one, "edge").await;
    wait_for_index(&two, observer.state().index).await;
    let three = lab.start(3).await;
    for node in [&one, &two, &three] {
        assert_eq!(conflict_reason(node).await, ConflictReason::MissingChanges { count: 2 });
    }
    // The old leader keeps sending its log, and the survivor refuses it.
    write(&one).await;
    assert_eq!((changes(&one), changes(&three)), (vec!["old".to_owned()], vec!["new".to_owned()]));
    assert_eq!(three.status().role, Role::Leader);
    assert_eq!(voters(&three.status()), [3]);

    let unknown = TakeoverError::UnknownNode { node: "node-9".to_owned() };
    assert_eq!(choose(&one, "node-9").await, Err(unknown));
    let plan = one.plan_choice("node-3".to_owned(), admin()).await.unwrap();
    assert_eq!(plan.gives_way.keys().copied().collect::<Vec<_>>(), [1, 2]);
    assert_eq!(plan.discarded[0].changes.len(), 2);
    assert_eq!(three.state().lineage().0.len(), 1);
    choose(&one, "node-3").await.unwrap();
    assert_united(&[&one, &two, &three]).await;
    assert_eq!(changes(&one), ["new"]);
    let state = three.state();
    let listed: Vec<_> = state.takeovers.discarded.iter().flat_map(|list| &list.changes).collect();
    assert!(matches!(listed[..], [change, _] if change.change.contains("old")), "{listed:?}");
    assert!(state.takeovers.discarded.iter().all(|list| Path::new(&list.file).exists()));
    until(&observer, "the observer follows", |_, fed| fed.revision() >= state.revision()).await;
    assert_eq!(observer.plan_takeover(admin()).await, Err(TakeoverError::Observer));
    shutdown([one, two, three, observer]).await;
}

#[tokio::test(start_paused = true)]
async fn removed_node_that_took_over_stays_removed() {
    let lab = TestCluster::new();
    let [one, two] = split(&lab).await;
    one.remove_node(3, admin()).await.unwrap();
    for node in [&one, &two] {
        until(node, "node 3 is removed", |status, _| status.members.len() == 2).await;
    }
    let three = lab.start(3).await;
    for node in [&one, &two, &three] {
        assert_eq!(conflict_reason(node).await, ConflictReason::RemovedNode { id: 3 });
    }
    until_status(&three, |status| status.conflicts.iter().any(|side| side.is_reachable)).await;
    for via in [&one, &three] {
        let removed = TakeoverError::Removed { node: "node-3".to_owned() };
        assert_eq!(choose(via, "node-3").await, Err(removed));
    }
    let done = choose(&one, "node-2").await.unwrap();
    assert!(done.revision > three.state().revision());
    assert_united(&[&one, &two]).await;
    assert_eq!(changes(&one), ["old"]);
    let saved = until_status(&three, |status| status.is_removed).await.discarded.unwrap();
    assert!(saved.changes[0].change.contains("new") && Path::new(&saved.file).exists());
    assert_eq!(three.core.feeder_status().unwrap().quorum_age_ms, None);
    let listed = one.state().takeovers.discarded[0].clone();
    assert!(listed.changes == saved.changes && Path::new(&listed.file).exists(), "{listed:?}");
    assert_eq!((three.status().role, changes(&three)), (Role::Stopped, vec!["new".to_owned()]));
    shutdown([one, two, three]).await;
}

#[tokio::test(start_paused = true)]
async fn rival_takeovers_end_in_one_cluster_after_a_choice() {
    let lab = TestCluster::new();
    let [one, two, three] = start_three(&lab).await;
    kill([one, two]).await;
    take_over(&three).await;
    change(&three, "third").await;
    kill([three]).await;
    // All nodes are down for an hour, during which cluster time stood still.
    lab.ahead_ms.iter().for_each(|ahead| ahead.store(3_600_000, Ordering::Relaxed));
    let one = lab.start(1).await;
    let before_ms = one.core.time.clock.ms();
    take_over(&one).await;
    assert!(one.state().takeovers.records[0].by.at_ms >= before_ms);
    change(&one, "first").await;
    let three = lab.start(3).await;
    for node in [&one, &three] {
        assert_eq!(conflict_reason(node).await, ConflictReason::RivalTakeovers);
    }
    let rival = three.state().history;
    choose(&three, "node-1").await.unwrap();
    let two = lab.start(2).await;
    assert_united(&[&one, &two, &three]).await;
    assert!(three.state().history > rival);
    assert_eq!(changes(&three), ["first"]);
    shutdown([one, two, three]).await;
}

#[tokio::test(start_paused = true)]
async fn frozen_nodes_continue_if_the_coordinator_dies() {
    let lab = TestCluster::new();
    let [one, two, three] = start_three(&lab).await;
    kill([three]).await;
    let request = || FreezeRequest { current: Branch::ORIGINAL, next: Branch(7) };
    for node in [&one, &two] {
        node.core.accept_freeze(3, request()).await.unwrap();
        assert_eq!(node.status().role, Role::Stopped);
    }
    let rival = one.core.accept_freeze(2, request()).await.unwrap_err();
    assert_eq!(rival, TakeoverError::Busy { node: "node-1".to_owned() });
    until(&one, "the freeze has expired", |status, _| status.leader.is_some()).await;
    change(&one, "thawed").await;
    assert!(!one.core.takeover.pause.is_frozen_for(Branch(7)));
    shutdown([one, two]).await;
}

#[tokio::test(start_paused = true)]
async fn switch_is_completed_after_a_crash_at_any_step() {
    for finished_steps in 0..3 {
        let lab = TestCluster::new();
        let one = lab.start(1).await;
        wait_until_founded(&one).await;
        change(&one, "kept").await;
        let base = (*one.state()).clone();
        let request = TakeoverRequest {
            id: Branch(7).takeover_id(),
            by: Author::default(),
            survivors: [1].into(),
            committed_index: base.index,
        };
        let meta = one.core.first_meta(base.index).unwrap();
        let state = base.taken_over(request).unwrap();
        // The old branch has a snapshot and watermarks above the start of the new branch.
        write(&one).await;
        one.purge_for_test().await;
        let snapshots = std::sync::Arc::clone(&one.core.snapshots);
        kill([one]).await;

        snapshots.write_next_branch(&meta, &state).unwrap();
        if finished_steps >= 1 {
            let mut data_dir = DataDir::open(&lab.data(1), &lab.identity(1)).unwrap();
            reset_log(&mut data_dir, meta.last_log_id.unwrap()).unwrap();
        }
        if finished_steps >= 2 {
            std::fs::remove_file(snapshots.newest().unwrap().unwrap().2.path).unwrap();
        }
        assert!(!verify_data(&lab.data(1)).unwrap().has(Verdict::Damaged), "{finished_steps}");
        let one = lab.start(1).await;
        assert_eq!(*one.state(), state, "{finished_steps}");
        change(&one, "later").await;
        shutdown([one]).await;
        let one = lab.start(1).await;
        assert_eq!(changes(&one), ["kept", "later"], "{finished_steps}");
        let stale = gslb_state::State::default();
        assert_eq!(one.core.branch(), Branch(7));
        one.core.view.publish(&stale, &one.core.first_meta(u64::MAX).unwrap());
        assert_eq!(one.state().history, state.history, "a state of the old branch was published");
        shutdown([one]).await;
    }
}
