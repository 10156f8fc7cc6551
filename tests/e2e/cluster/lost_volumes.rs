//! Tests members that start without their data, and restarted members that the leader cannot reach.

use crate::traffic;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::node::Node;
use gslb_tests::operator::{find, list};
use gslb_tests::registers::only;
use gslb_tests::wait;
use std::fs;
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

fn www() -> Query {
    Query::new("www.shop.example.", "A")
}

fn voters(list: &serde_json::Value) -> usize {
    list.to_string().matches("\"voter\"").count()
}

/// Stops a node and moves its data away, as if it had never started. Returns the path of the old data.
fn lose_volume(node: &mut Node) -> PathBuf {
    node.kill();
    let old = node.directory.join("old");
    fs::rename(node.directory.join("data"), &old).unwrap();
    let _ = fs::remove_file(node.directory.join("founded"));
    old
}

/// Replaces the node's directory with the result of `gslb-node copy`.
fn fill_like_a_pod(node: &Node) {
    let secret = node.directory.with_extension("secret");
    fs::rename(&node.directory, &secret).unwrap();
    let copy = Command::new(&node.program).arg("copy").args([&secret, &node.directory]).status();
    assert!(copy.unwrap().success());
}

/// Waits until the node reports `reason` in `/readyz`, and checks that its DNS port is closed.
#[track_caller]
fn wait_until_closed(node: &Node, reason: &str) {
    wait::until_true("the API", || TcpStream::connect(node.plain()).is_ok());
    wait::until_matches(reason, || node.get("/readyz"), |(_, body)| body.contains(reason));
    wait::until_true("a closed DNS port", || TcpStream::connect(node.dns()).is_err());
}

/// Stops five nodes, and starts the first two without their data. They form an empty cluster.
fn two_of_five_without_data() -> Cluster {
    let mut cluster = traffic::cluster(5);
    cluster.nodes.iter_mut().for_each(Node::kill);
    for node in &mut cluster.nodes[..2] {
        lose_volume(node);
        node.start();
    }
    only(&cluster, 0).until("two voters", "node list", |list| voters(list) == 2);
    cluster
}

fn readmit_first_node(cluster: &Cluster) {
    cluster.operator.wait_for("status --wide", "gslbctl node readmit n1");
    cluster.operator.retry("node readmit n1 --plan", &[]);
    cluster.operator.run("node readmit n1 --reason test", &[]);
    // The first answer must already come from the cluster's state.
    let first = wait::until("an answer", || www().send(cluster.nodes[0].dns()));
    assert_eq!((first.rcode.as_str(), first.answers.len()), ("NOERROR", 1));
    only(cluster, 0).until("three voters", "node list", |list| voters(list) == 3);
}

#[test]
fn founder_without_data_serves_nothing_until_it_is_readmitted() {
    let mut cluster = traffic::cluster(3);
    for more in [&[][..], &["--plan"]] {
        let refused = cluster.operator.attempt("node readmit n1", more);
        assert!((refused.out + &refused.err).contains("n1 needs no readmission"));
    }
    cluster.nodes[1..].iter_mut().for_each(Node::kill);
    let old = lose_volume(&mut cluster.nodes[0]);
    cluster.nodes[0].start();
    only(&cluster, 0).wait_for("node list", "voter");
    wait_until_closed(&cluster.nodes[0], "waiting for another initial member");
    cluster.nodes[1..].iter_mut().for_each(Node::start);
    wait_until_closed(&cluster.nodes[0], "has lost its data directory");
    // The first server of the context is the empty founder, which must not confirm a change.
    cluster.operator.retry("token add kept --role viewer", &[]);
    readmit_first_node(&cluster);
    assert!(!find(&only(&cluster, 0).json("token list")["tokens"], "name", "kept").is_null());
    only(&cluster, 0).retry("audit verify", &[]);

    // After a further restart, the node is needed for the quorum.
    cluster.nodes.iter_mut().for_each(Node::kill);
    cluster.nodes[..2].iter_mut().for_each(Node::start);
    cluster.operator.retry("token add later --role viewer", &[]);
    cluster.nodes[2].start();

    cluster.nodes[0].kill();
    let data = cluster.nodes[0].directory.join("data");
    fs::remove_dir_all(&data).unwrap();
    fs::rename(old, &data).unwrap();
    cluster.nodes[0].start();
    wait_until_closed(&cluster.nodes[0], "an admin has replaced this data directory");

    cluster.nodes.iter_mut().for_each(Node::kill);
    cluster.nodes[0].start();
    wait_until_closed(&cluster.nodes[0], "an admin has replaced this data directory");
    cluster.nodes[1..].iter_mut().for_each(Node::start);

    // With its identity directory intact, the founder starts no cluster at all.
    cluster.nodes[0].kill();
    fs::remove_dir_all(&data).unwrap();
    cluster.nodes[0].start();
    wait_until_closed(&cluster.nodes[0], "has lost its data directory");
    readmit_first_node(&cluster);
}

/// A founder cannot distinguish a lost volume from its first start while all other members are down.
#[test]
fn lone_founder_serves_a_configuration_until_the_cluster_objects() {
    let mut cluster = traffic::cluster(3);
    cluster.nodes[1..].iter_mut().for_each(Node::kill);
    lose_volume(&mut cluster.nodes[0]);
    cluster.nodes[0].start();
    only(&cluster, 0).wait_for("node list", "voter");
    let file = cluster.write("alone.toml", traffic::file(&[]));
    let applied = only(&cluster, 0).run("apply -f", &[&file]);
    assert!((applied.out + &applied.err).contains("the cluster will not get this change"));
    cluster.wait_for_answer(&[0], &www(), |answer| answer.answers.len() == 1);

    cluster.nodes[1..].iter_mut().for_each(Node::start);
    wait_until_closed(&cluster.nodes[0], "has lost its data directory");
    cluster.operator.retry("token add kept --role viewer", &[]);
    let status = cluster.operator.wait_for("status --wide", "gslbctl node readmit n1");
    assert!(!status.contains("split"), "{status}");
    let verified = cluster.operator.attempt("audit verify", &[]);
    assert!(verified.out.contains("refuse this node's data directory"), "{verified:?}");
    let refused = cluster.operator.attempt("node readmit n1", &[]);
    assert!(refused.err.contains("the data directory of n1 is not empty"), "{refused:?}");
}

#[test]
fn two_of_five_without_data_give_up_their_empty_cluster() {
    let mut cluster = two_of_five_without_data();
    cluster.nodes[2..].iter_mut().for_each(Node::start);
    for node in &cluster.nodes[..2] {
        wait_until_closed(node, "has lost its data directory");
    }
    for name in ["n1", "n2"] {
        cluster.operator.retry(&format!("node readmit {name}"), &[]);
    }
    cluster.wait_for_answer(&[0, 1], &www(), |answer| answer.answers.len() == 1);
    only(&cluster, 1).until("five voters", "node list", |list| voters(list) == 5);
    only(&cluster, 1).retry("audit verify", &[]);
    let status = cluster.operator.run("status --wide", &[]).out;
    assert!(!status.contains("split"), "{status}");
}

#[test]
fn two_of_five_with_a_configuration_of_their_own_stop_answering() {
    let mut cluster = two_of_five_without_data();
    let file = cluster.write("two.toml", traffic::file(&[]));
    let applied = only(&cluster, 0).retry("apply -f", &[&file]);
    assert!((applied.out + &applied.err).contains("the cluster will not get this change"));
    cluster.wait_for_answer(&[0, 1], &www(), |answer| answer.answers.len() == 1);
    cluster.nodes[2..].iter_mut().for_each(Node::start);
    for node in &cluster.nodes[..2] {
        wait_until_closed(node, "has lost its data directory");
    }
    cluster.operator.retry("token add kept --role viewer", &[]);
    only(&cluster, 2).wait_for("token list", "kept");
    let status = cluster.operator.wait_for("status --wide", "gslbctl node readmit n2");
    assert!(!status.contains("split"), "{status}");
}

#[test]
fn restarted_node_waits_while_only_its_peers_have_a_leader() {
    let mut cluster = traffic::cluster(3);
    // The node listens on another port, so the leader's requests go unanswered while its own requests pass.
    let raft = cluster.nodes[2].raft();
    assert_eq!(cluster.nodes[2].stop(), Some(0));
    cluster.operator.retry("token add missed --role viewer", &[]);
    let _old_address = TcpListener::bind(&raft).unwrap();
    let elsewhere = format!("{}:8099", cluster.nodes[2].address());
    cluster.nodes[2].edit_config(|text| {
        text.replace(
            &format!("listen = \"{raft}\""),
            &format!("listen = \"{elsewhere}\"\nadvertise = \"{raft}\""),
        )
    });
    cluster.nodes[2].start();
    wait_until_closed(&cluster.nodes[2], "not open yet");
    wait::let_time_pass(Duration::from_secs(5));
    wait_until_closed(&cluster.nodes[2], "not open yet");
    cluster.nodes[..2].iter_mut().for_each(Node::kill);
    cluster.wait_for_answer(&[2], &www(), |answer| answer.answers.len() == 1);
}

#[test]
fn lone_first_node_is_ready_unless_its_directory_is_a_copy() {
    for (is_copy, expected) in [(false, "200"), (true, "503")] {
        let mut cluster = Cluster::init(&["n1", "n2", "n3"], &Setup::default());
        let first = &mut cluster.nodes[0];
        if is_copy {
            fill_like_a_pod(first);
        }
        first.start();
        wait_until_closed(first, "[+]serving");
        let (status, body) = first.get("/readyz");
        assert!(status.contains(expected) && body.contains("dns not open yet"), "{status}: {body}");
    }
}

#[test]
fn empty_pods_answer_only_when_all_initial_members_have_joined() {
    let mut cluster = Cluster::init(&["n1", "n2", "n3"], &Setup::default());
    cluster.nodes.iter().for_each(fill_like_a_pod);
    cluster.nodes[..2].iter_mut().for_each(Node::start);
    only(&cluster, 0).until("two voters", "node list", |list| voters(list) == 2);
    for node in &cluster.nodes[..2] {
        wait_until_closed(node, "waiting for another initial member");
        assert!(node.get("/readyz").0.contains("503"));
    }

    cluster.nodes[2].start();
    for node in &cluster.nodes {
        wait::until_true("an open DNS port", || TcpStream::connect(node.dns()).is_ok());
    }
}

#[test]
fn audit_trail_is_intact_while_a_cluster_forms() {
    let mut cluster = Cluster::init(&["n1", "n2", "n3"], &Setup::default());
    for started in 1..=3 {
        cluster.nodes[started - 1].start();
        cluster.operator.until("the new voter", "node list", |list| voters(list) == started);
        cluster.operator.retry(&format!("token add t{started} --role viewer"), &[]);
        let verdicts = cluster.operator.attempt("audit verify --json", &[]).json();
        let intact =
            list(&verdicts).iter().filter(|it| it["broken"].is_null() && it["in_state"] != 0);
        assert_eq!(intact.count(), started, "{verdicts}");
    }
}
