//! Tests what the simulation replaces: certificates, connections, ports and addresses.

use std::assert_matches;
use std::sync::Arc;

use bytes::Bytes;
use reqwest::Method;

use super::address_book::AddressBook;
use super::client::{Lane, Messenger};
use super::proxy::Proxy;
use super::tests::{start_two_with_snapshot, wait_for_snapshot};
use crate::raft::disk::log::DataDir;
use crate::raft::test_cluster::{
    TestCluster, commit, eventually, shutdown, step_timeout, until, voters, wait_for_index, write,
};
use crate::raft::*;
use gslb_identity::{AdminIdentity, Authority, save_founders, save_members};
use gslb_state::command::{PassTime, RemoveNode, RemoveUser};
use gslb_state::{Command, KnownNode, NodeRecord};

/// Sends a GET request to node 1 until there is a response, and returns its status and text.
async fn get(from: &Cluster, path: &str) -> (u16, String) {
    let attempt = async || from.peer(1).get(path).await.ok();
    as_text(eventually(from, "node 1 responds", attempt).await)
}

/// Like `get`, but sends an invalid vote request.
async fn vote(from: &Cluster) -> (u16, String) {
    let attempt = async || from.peer(1).post("/raft/v1/vote", "no vote").await.ok();
    as_text(eventually(from, "node 1 responds", attempt).await)
}

fn as_text((status, body): (u16, Bytes)) -> (u16, String) {
    (status, String::from_utf8_lossy(&body).into_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_node_is_refused_on_existing_connection() {
    let lab = TestCluster::live();
    let [one, two, three] = lab.start_three().await;
    assert_eq!(get(&two, "/node/v1/who").await, (200, "node 2".to_owned()));
    assert_eq!(vote(&two).await.0, 400, "the request is admitted");

    commit(&three, Command::RemoveNode(RemoveNode { id: 2 })).await;
    until(&one, "node 2 is no member", |status, state| {
        !state.nodes.contains_key(&2) && status.members.len() == 2
    })
    .await;

    let refusal = (403, "node 2 was removed from this cluster".to_owned());
    assert_eq!(get(&two, "/node/v1/who").await, refusal);
    assert_eq!(get(&two, "/cluster/v1/clock").await, refusal);
    assert_eq!(vote(&two).await, refusal);
    shutdown([one, two, three]).await;
}

/// Returns an HTTP client for node 1, with an admin certificate from `authority`.
fn admin_client(lab: &TestCluster, authority: &Authority, name: &str) -> reqwest::Client {
    let dir = lab.dir.path().join(name);
    authority.issue_admin(name).unwrap().save(&dir).unwrap();
    let admin = AdminIdentity::load(&dir).unwrap();
    reqwest::Client::builder()
        .tls_backend_preconfigured(admin.client_config().unwrap())
        .resolve("n1.lab.gslb.internal", lab.address(1).parse().unwrap())
        .no_proxy()
        .build()
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn non_members_and_operators_cannot_call_raft_routes() {
    let lab = TestCluster::live();
    let one = lab.start(1).await;
    let base = format!("https://n1.lab.gslb.internal:{}", lab.ports[1]);
    let who = format!("{base}/node/v1/who");

    let theirs = admin_client(&lab, &Authority::create("lab").unwrap(), "eve");
    theirs.get(&who).send().await.unwrap_err();

    let ours = admin_client(&lab, &lab.authority, "ann");
    assert_eq!(ours.get(&who).send().await.unwrap().text().await.unwrap(), "admin ann");
    let vote = ours.post(format!("{base}/raft/v1/vote")).body("x").send().await.unwrap();
    assert_eq!(vote.status(), 403);

    // A removed user is refused too, even on a connection opened before the removal.
    let remove = RemoveUser {
        with_tokens: false,
        name: "ann".to_owned(),
        expect: None,
        reason: String::new(),
    };
    commit(&one, Command::RemoveUser(remove)).await;
    assert_eq!(ours.get(&who).send().await.unwrap().status(), 403);
    one.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shutdown_releases_port_and_data_directory() {
    let lab = TestCluster::live();
    let one = lab.start(1).await;
    let locked = DataDir::open(&lab.data(1), &lab.identity(1)).err();
    assert_matches!(locked, Some(OpenError::Locked { .. }));

    one.shutdown().await;
    assert_eq!(one.status().role, Role::Stopped);
    let refused = one.propose(Command::PassTime(PassTime {}), Origin::new("test")).await;
    assert_matches!(refused, Err(ProposeError::Stopped { .. }));
    lab.start(1).await.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_is_reachable_after_address_change() {
    let mut lab = TestCluster::live();
    let [one, two, three] = lab.start_three().await;
    three.shutdown().await;
    eventually(&one, "the old address refuses connections", async || {
        let error = one.peer(3).get("/node/v1/who").await.unwrap_err();
        matches!(error, PeerError::Refused(_)).then_some(())
    })
    .await;

    lab.ports[3] = lab.ports[0];
    lab.advertised[3] = lab.ports[3];
    let three = lab.start(3).await;
    let address = lab.address(3);
    until(&one, "the new address is committed", |status, state| {
        state.nodes[&3].raft == address
            && status.members.iter().any(|member| member.id == 3 && member.raft == address)
    })
    .await;

    wait_for_index(&one, write(&three).await).await;
    wait_for_index(&three, write(&one).await).await;
    shutdown([one, two, three]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn initial_members_announce_changed_ports() {
    let mut lab = TestCluster::live();
    let first = [1, 2, 3].map(|id| {
        let NodeRecord { name, raft, api } = lab.record(id);
        KnownNode { id, name, raft, api }
    });
    save_founders(&first, &lab.identity_dir(1)).unwrap();
    for id in [2, 3] {
        save_members(&first, &lab.identity_dir(id)).unwrap();
    }
    for (id, free) in [(2, 0), (3, 4)] {
        lab.ports[id] = lab.ports[free];
        lab.advertised[id] = lab.ports[id];
    }

    let nodes = [lab.start(3).await, lab.start(2).await, lab.start(1).await];
    for node in &nodes {
        until(node, "all three nodes vote at their new addresses", |status, state| {
            (1..=3).all(|id| state.nodes.get(&id) == Some(&lab.record(id)))
                && voters(status) == [1, 2, 3]
        })
        .await;
    }
    shutdown(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_lane_has_its_own_connection() {
    let lab = TestCluster::live();
    let one = lab.start(1).await;
    let proxy = Proxy::start(one.raft_address(), u64::MAX).await;
    let addresses = Arc::new(AddressBook::default());
    addresses.set(1, &proxy.address.to_string());
    let identity = Arc::new(lab.identity(2));
    let messenger = Messenger::new(&identity, &addresses, one.timers(), Arc::default()).unwrap();

    for lane in Lane::ALL {
        let before = proxy.connections();
        eventually(&one, "node 1 responds", async || {
            let ttl = step_timeout(&one);
            messenger.call(lane, Method::GET, "/node/v1/who", 1_u64, "", ttl).await.ok()
        })
        .await;
        assert!(proxy.connections() > before, "{lane:?} shares a connection");
    }
    one.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_resumes_on_a_new_connection() {
    let mut lab = TestCluster::live();
    let [one, two] = start_two_with_snapshot(&lab, 70).await;
    // No connection carries even half of the snapshot.
    let proxy = Proxy::start(lab.address(3).parse().unwrap(), 1_500_000).await;
    lab.advertised[3] = proxy.address.port();

    let three = lab.start(3).await;
    lab.add_member(&one, 3).await;
    wait_for_snapshot(&three).await;
    shutdown([one, two, three]).await;
}
