//! Tests the time in which a cluster still has an old format generation, using the stored cluster of generation 15.

use super::{
    ADDRESSES, FOURTH, NODES, assert_members_agree_at_the_floor, operator_of, saved_state,
    stored_node, unpack,
};
use crate::failures::crashes::Load;
use gslb_state::Generation;
use gslb_tests::client::{Query, Response};
use gslb_tests::node::Node;
use gslb_tests::old::{self, RELEASED};
use gslb_tests::operator::{Operator, find, list};
use gslb_tests::programs::Programs;

fn lookup(_: u64) -> Query {
    Query::new("usual.shop.example.", "A")
}

fn has_address(_: u64, answer: &Response) -> bool {
    answer.rcode == "NOERROR" && !answer.answers.is_empty()
}

fn wait_for_answers(node: &Node) {
    lookup(0).until(node.dns(), |answer| has_address(0, answer));
}

/// Restarts one node with this version, while all other nodes must answer every query.
fn upgrade(nodes: &mut [Node], position: usize) {
    let mut others: Vec<_> = nodes.iter().map(Node::dns).collect();
    others.remove(position);
    let load = Load::with_queries(&others, 2, lookup, has_address);

    let node = &mut nodes[position];
    assert_eq!(node.stop(), Some(0), "{}", node.log());
    node.program = Programs::built().node();
    node.start();
    wait_for_answers(node);
    let directory = node.directory.parent().unwrap();
    let operator = Operator::new(&directory.join("cluster/ctl.toml"));
    operator
        .until("the raise", "status", |status| status["generation"] == Generation::FLOOR.number());
    load.assert_all_answered(10);
}

#[test]
fn cluster_that_the_last_release_runs_reopens_node_by_node() {
    let _addresses = ADDRESSES.lock();
    let (dir, previous) = (unpack(&FOURTH), old::release(RELEASED[RELEASED.len() - 1]));
    let mut nodes = NODES.map(|node| stored_node(dir.path(), node));
    for node in &mut nodes {
        node.program = previous.node();
        node.start();
    }
    nodes.iter().for_each(wait_for_answers);
    let operator = Operator::new(&dir.path().join("cluster/ctl.toml"));
    operator.retry("set-weight iad 61", &[]);
    let status = operator.json("status --consistency linearizable");
    assert_eq!(status["generation"], Generation::FIFTEENTH.number());

    // The first upgraded member follows a leader of the last release, and has that leader commit the raise.
    let is_follower = |node: &Node| find(&status["nodes"], "name", &node.name)["leads"] == false;
    let first = nodes.iter().position(is_follower).unwrap();
    upgrade(&mut nodes, first);
    operator.retry("set-weight iad 62", &[]);
    for position in (0..nodes.len()).filter(|position| *position != first) {
        upgrade(&mut nodes, position);
    }

    assert_members_agree_at_the_floor(dir.path(), &nodes[..3]);
    assert_eq!(find(&operator.json("status")["regions"], "id", "iad")["weight"], 62);
}

#[test]
fn lone_member_and_observer_reopen_without_a_quorum() {
    let _addresses = ADDRESSES.lock();
    let dir = unpack(&FOURTH);
    let mut nodes = NODES.map(|node| stored_node(dir.path(), node));
    // The observer starts first, so it answers from its own file.
    for position in [3, 0] {
        nodes[position].start();
        wait_for_answers(&nodes[position]);
    }
    let member = &nodes[0];
    let operator = operator_of(dir.path(), member);
    assert_eq!(operator.json("status")["generation"], Generation::FIFTEENTH.number());
    assert_eq!(saved_state(dir.path(), member).generation, Generation::FIFTEENTH);

    operator.retry("set-weight iad 63 --emergency --for 1h --reason INC-1", &[]);
    let name = operator.json("status")["cluster"].as_str().unwrap().to_owned();
    operator.retry("cluster take-over --reason INC-1 --confirm", &[&name]);
    operator.until("the emergency change to be committed", "weights", |reply| {
        list(&reply["weights"]).iter().any(|line| line["region"] == "iad" && line["weight"] == 63)
    });

    // The lost members return with their old data, one at a time, so that they form no quorum of their own.
    for position in [1, 2] {
        nodes[position].start();
        let returned = operator_of(dir.path(), &nodes[position]);
        returned.retry("status --consistency linearizable", &[]);
    }
    assert_members_agree_at_the_floor(dir.path(), &nodes[..3]);
}
