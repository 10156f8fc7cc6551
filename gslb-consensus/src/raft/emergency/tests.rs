//! Tests emergency changes between in-process members and observers.

use std::assert_matches;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::task::JoinSet;

use crate::emergency::{Delivery, EmergencyError, EmergencyReceipt};
use crate::raft::test_cluster::{
    LinkFault, TestCluster, commit, eventually, finish, id_of, shutdown, until, voters,
    wait_for_index, wait_until_founded, write,
};
use crate::raft::{Cluster, EmergencyRequest, Origin};
use gslb_state::command::{AddWitness, ClearOverride, PutConfig, SetOverride};
use gslb_state::emergency::{DropCause, EmergencyView, Outcome};
use gslb_state::{Caller, Command, OverrideKind, OverrideTarget, Proof, State};
use gslb_test_traffic::TrafficFile;

const HOUR_MS: u64 = 3_600_000;

fn region(id: &str) -> OverrideTarget {
    OverrideTarget::Region(id.parse().unwrap())
}

fn set(id: &str, kind: OverrideKind, for_ms: u64) -> Command {
    let (reason, for_ms) = ("test".to_owned(), Some(for_ms));
    Command::SetOverride(SetOverride { target: region(id), kind, reason, for_ms })
}

fn drain_request(id: &str, for_ms: u64) -> EmergencyRequest {
    let proposal = set(id, OverrideKind::Drain, for_ms).into();
    EmergencyRequest { proposal, origin: Origin::new("eve"), own_verdicts: BTreeMap::new() }
}

fn admin() -> Origin {
    let caller = Caller { proof: Proof::AdminCertificate, ..Caller::default() };
    Origin { caller, ..Origin::new("ann") }
}

fn is_drained(state: &State, id: &str) -> bool {
    state.overrides.get(&region(id)).is_some_and(|set| set.kind == OverrideKind::Drain)
}

/// Starts three voters with a configuration of the regions `fra` and `iad`.
async fn start_configured(lab: &TestCluster) -> [Cluster; 3] {
    let nodes = lab.start_three().await;
    configure(&nodes).await;
    nodes
}

/// Commits a configuration of the regions `fra` and `iad`, and waits until all nodes have it.
async fn configure(nodes: &[Cluster]) {
    wait_until_founded(&nodes[0]).await;
    let mut file = TrafficFile::default();
    for id in ["fra", "iad"] {
        file.region(id);
    }
    let config = gslb_model::document::read(&file.finish(), None, &|_| Err(String::new())).unwrap();
    commit(&nodes[0], Command::PutConfig(PutConfig::new(Arc::new(config)))).await;
    let index = write(&nodes[0]).await;
    for node in nodes {
        wait_for_index(node, index).await;
    }
}

/// Passes every view of a node to `visit`, until `visit` returns true.
async fn watch_views(cluster: &Cluster, mut visit: impl FnMut(Arc<EmergencyView>) -> bool) {
    let (mut held, mut states) = (cluster.watch_emergencies(), cluster.watch());
    while !visit(cluster.emergency_view()) {
        tokio::select! {
            changed = held.changed() => changed.unwrap(),
            changed = states.changed() => changed.unwrap(),
        }
    }
}

async fn until_view(cluster: &Cluster, condition: &str, done: impl Fn(&EmergencyView) -> bool) {
    finish(cluster, condition, watch_views(cluster, |view| done(&view))).await;
}

/// Reports every view of the nodes as served, as the daemon does, until the result is dropped.
fn serve<'c>(nodes: impl IntoIterator<Item = &'c Cluster>) -> JoinSet<()> {
    let mut tasks = JoinSet::new();
    for node in nodes {
        let node = node.clone();
        tasks.spawn(async move {
            let report = |view| {
                node.serving_reporter().set_served(view);
                false
            };
            watch_views(&node, report).await;
        });
    }
    tasks
}

fn deliveries(receipt: &EmergencyReceipt) -> Vec<&'static str> {
    let kinds = receipt.nodes.iter().map(|node| match node.delivery {
        Delivery::Serving => "serving",
        Delivery::NotServing(_) => "not serving",
        Delivery::Unreachable(_) => "unreachable",
    });
    kinds.collect()
}

#[tokio::test(start_paused = true)]
async fn last_node_and_its_observers_serve_a_drain_until_it_is_committed() {
    let lab = TestCluster::new();
    let [one, two, three] = start_configured(&lab).await;
    let dialed = lab.add_observer(&three, "dialed").await;
    let polling = lab.add_observer(&three, "polling").await;
    lab.network().set_fault(id_of(&polling), LinkFault::Closed);
    assert!(three.confirms_quorum().await);
    shutdown([one, two]).await;
    assert!(!three.confirms_quorum().await);

    let serving = serve([&three, &dialed, &polling]);
    let request = drain_request("fra", HOUR_MS);
    let receipt = three.submit_emergency(request.clone()).await.unwrap();
    assert_eq!(deliveries(&receipt)[..4], ["unreachable", "unreachable", "serving", "serving"]);
    assert!(is_drained(&dialed.served_state(), "fra") && !is_drained(&three.state(), "fra"));
    let refused = dialed.submit_emergency(request.clone()).await;
    assert_matches!(refused, Err(EmergencyError::Observer { .. }));
    until_view(&polling, "the observer has polled", |view| is_drained(&view.state, "fra")).await;
    let retried = three.submit_emergency(request).await.unwrap();
    assert_eq!(
        (retried.plan.change.id, deliveries(&retried)[4]),
        (receipt.plan.change.id, "serving")
    );

    three.submit_emergency(drain_request("iad", 300)).await.unwrap();
    for node in [&three, &dialed, &polling] {
        let has_expired = |view: &EmergencyView| {
            view.changes.get(1).is_some_and(|pending| pending.outcome == Outcome::Expired)
        };
        until_view(node, "the short drain expires without a leader", has_expired).await;
    }

    drop(serving);
    three.shutdown().await;
    let three = lab.start(3).await;
    let one = lab.start(1).await;
    let has_no_gap = |view: &EmergencyView| {
        assert!(is_drained(&view.state, "fra") && !is_drained(&view.state, "iad"));
        view.changes.is_empty()
    };
    let committed = [&three, &dialed, &polling].map(|node| until_view(node, "commit", has_no_gap));
    futures::future::join_all(committed).await;
    let audit = Arc::clone(&three.state().audit);
    let by_author = audit.entries.iter().filter(|entry| entry.actor == "eve");
    let records: Vec<&str> = by_author.map(|it| it.change.split(" (").next().unwrap()).collect();
    assert_eq!(records, ["drain region fra", "expired: drain region iad"]);
    shutdown([one, three, dialed, polling]).await;
}

#[tokio::test(start_paused = true)]
async fn majority_wins_against_a_returning_node_with_a_wrong_clock() {
    let lab = TestCluster::new();
    shutdown(start_configured(&lab).await).await;
    lab.ahead_ms[3].store(48 * HOUR_MS as i64, Ordering::Relaxed);
    let three = lab.start(3).await;
    let mut ids = Vec::new();
    for id in ["fra", "iad"] {
        let receipt = three.submit_emergency(drain_request(id, HOUR_MS)).await.unwrap();
        assert_eq!(deliveries(&receipt), ["unreachable", "unreachable", "not serving"]);
        ids.push(receipt.plan.change.id);
    }
    three.shutdown().await;

    let one = lab.start(1).await;
    let two = lab.start(2).await;
    commit(&one, set("fra", OverrideKind::ForceUp, HOUR_MS)).await;
    let three = lab.start(3).await;
    for node in [&one, &two, &three] {
        until(node, "both are settled", |_, state| state.emergencies.outcome(ids[1]).is_some())
            .await;
        let state = node.served_state();
        assert!(!is_drained(&state, "fra") && is_drained(&state, "iad"));
        assert!(state.overrides[&region("iad")].expires_ms <= Some(state.time_ms + HOUR_MS));
        let dropped = &state.emergencies.dropped[0];
        assert_eq!((dropped.change.id, dropped.cause), (ids[0], DropCause::ChangedByOperator));
    }

    // The quorum may return between the daemon's check and the submission.
    let _serving = serve([&one, &two, &three]);
    let receipt = two.submit_emergency(drain_request("iad", 2 * HOUR_MS)).await.unwrap();
    assert_eq!(deliveries(&receipt), ["serving"; 3]);
    let id = receipt.plan.change.id;
    let is_applied = |state: &State| state.emergencies.outcome(id) == Some(Outcome::Applied);
    until(&one, "the renewal is committed", |_, state| is_applied(state)).await;
    shutdown([one, two, three]).await;
}

#[tokio::test(start_paused = true)]
async fn takeover_commits_the_change_without_a_gap() {
    let lab = TestCluster::new();
    let [one, two, three] = start_configured(&lab).await;
    shutdown([one, two]).await;
    let history = three.state().history;
    let id = three.submit_emergency(drain_request("fra", HOUR_MS)).await.unwrap().plan.change.id;
    let has_no_gap = |view: &EmergencyView| {
        assert!(is_drained(&view.state, "fra"));
        view.changes.is_empty()
    };
    let take_over = async { three.take_over(admin(), "site lost".to_owned()).await.unwrap() };
    tokio::join!(take_over, until_view(&three, "the change is committed", has_no_gap));
    let state = three.state();
    assert!(state.history > history && state.emergencies.outcome(id) == Some(Outcome::Applied));
    shutdown([three]).await;
}

#[tokio::test(start_paused = true)]
async fn witness_relays_a_change_that_expires_in_a_second_outage() {
    let lab = TestCluster::new();
    let nodes = [lab.start(1).await, lab.start(2).await, lab.start(3).await, lab.start(4).await];
    wait_until_founded(&nodes[0]).await;
    nodes[0].add_node(Some(2), lab.record(2), Origin::new("test")).await.unwrap();
    commit(&nodes[0], Command::AddWitness(AddWitness { record: lab.record(3) })).await;
    nodes[0].add_node(Some(4), lab.record(4), Origin::new("test")).await.unwrap();
    until(&nodes[0], "all four vote", |status, _| {
        voters(status) == [1, 2, 3, 4] && status.joint_voters.len() < 2
    })
    .await;
    configure(&nodes).await;
    shutdown(nodes).await;

    // Two of the four voters have no quorum, and nodes 1 and 2 never run at the same time.
    let one = lab.start(1).await;
    let id = one.submit_emergency(drain_request("fra", HOUR_MS)).await.unwrap().plan.change.id;
    let witness = lab.start(3).await;
    until_view(&witness, "the witness has the change", |view| is_drained(&view.state, "fra")).await;
    one.shutdown().await;
    let two = lab.start(2).await;
    until_view(&two, "node 2 has the change", |view| view.pending(id).is_some()).await;
    let four = lab.start(4).await;
    until(&two, "the change is committed", |_, state| state.emergencies.outcome(id).is_some())
        .await;
    shutdown([witness, four, two]).await;

    // A node that starts without a quorum follows its own clock. It holds no change, as a minute after the commit.
    std::fs::remove_dir_all(lab.data(2).join("emergency")).unwrap();
    let two = lab.start(2).await;
    until_view(&two, "the drain is loaded", |view| is_drained(&view.state, "fra")).await;
    lab.ahead_ms[2].store(2 * HOUR_MS as i64, Ordering::Relaxed);
    until_view(&two, "the drain expires", |view| !is_drained(&view.state, "fra")).await;
    assert!(is_drained(&two.state(), "fra"));
    shutdown([two]).await;
}

#[tokio::test(start_paused = true)]
async fn unconfirmed_drain_is_listed_and_can_be_cleared_before_a_takeover() {
    let lab = TestCluster::new();
    let [one, two, three] = start_configured(&lab).await;
    tokio::join!(two.close(), three.close());
    let drain = set("iad", OverrideKind::Drain, HOUR_MS);
    one.propose_within(drain, admin(), Duration::from_secs(1)).await.unwrap_err();
    assert_eq!(one.unconfirmed_changes().len(), 1);
    one.shutdown().await;

    let one = lab.start(1).await;
    assert!(
        is_drained(&one.state_with_unconfirmed(), "iad") && !is_drained(&one.served_state(), "iad")
    );
    let clear = |id| {
        let clear = ClearOverride { target: region(id), reason: "typo".to_owned() };
        EmergencyRequest { proposal: Command::ClearOverride(clear).into(), ..drain_request(id, 0) }
    };
    assert_matches!(one.plan_emergency(&clear("fra")), Err(EmergencyError::Refused(_)));
    let id = one.submit_emergency(clear("iad")).await.unwrap().plan.change.id;

    let stays_in_service = |view: &EmergencyView| {
        assert!(!is_drained(&view.state, "iad"));
        view.changes.is_empty()
    };
    let take_over = async { one.take_over(admin(), "site lost".to_owned()).await.unwrap() };
    let (plan, ()) = tokio::join!(take_over, until_view(&one, "the commit", stays_in_service));
    assert_eq!(plan.unconfirmed, ["drain region iad (by ann)"]);
    assert_eq!(one.state().emergencies.outcome(id), Some(Outcome::Applied));
    shutdown([one]).await;
}

mod live {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn member_dials_an_observer_at_its_recorded_address() {
        let lab = TestCluster::live();
        let one = lab.start(1).await;
        wait_until_founded(&one).await;
        let edge = lab.add_observer(&one, "edge").await;

        let offer = async || one.core.send_offer(id_of(&edge), None).await.ok();
        assert_eq!(eventually(&one, "the observer replies", offer).await.node, id_of(&edge));
        shutdown([edge, one]).await;
    }
}
