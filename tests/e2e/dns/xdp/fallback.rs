//! Tests that the sockets take over from AF_XDP, that `status` gives the reason, and that AF_XDP returns.

use super::{connect, enter, exchange, occupy, start, wait_for, wait_until_active};
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::hosts::ip;
use gslb_tests::node::DNS_PORT;
use gslb_tests::operator::Operator;
use gslb_tests::wire::Wire;
use gslb_tests::{traffic, wait};
use std::process::Command;

#[track_caller]
fn assert_answers(wire: &Wire) {
    let answer = wire.as_client(|| traffic::www().ask((wire.server.v4, DNS_PORT).into()));
    assert!(traffic::steers_to(0)(&answer), "{answer:?}");
}

fn wait_for_warning(cluster: &Cluster, reason: &str) {
    let warning = format!("n1 uses sockets instead of AF_XDP on wire0: {reason}");
    let status = cluster.operator.wait_for("status --wide", &warning);
    assert!(status.contains("sockets (AF_XDP failed)"), "{status}");
}

#[test]
fn sockets_take_over_when_the_device_fails() {
    let Some(()) = enter() else { return };
    let mut cluster = start("workers = 2");
    wait_for_warning(&cluster, "the interface does not exist");
    let wire = Wire::new(0, 1);
    wait_until_active(&cluster, 1);
    // Replace the device under the running node.
    drop(wire);
    let wire = Wire::new(0, 3);
    wait_until_active(&cluster, 3);
    assert_answers(&wire);

    ip("link set wire0 mtu 1279");
    wait_for_warning(&cluster, "the MTU is 1279");
    assert!(!wire.has_program());
    assert_answers(&wire);
    ip("link set wire0 mtu 1280");
    wait_until_active(&cluster, 3);

    assert!(wire.has_program());
    cluster.nodes[0].kill();
    wait::until_true("the kernel to detach the program", || !wire.has_program());
    let other_program = occupy(&wire);
    cluster.nodes[0].start();
    wait_for_warning(&cluster, "cannot attach the XDP program");
    let refused = cluster.operator.attempt("node xdp on n1", &[]);
    assert!(refused.code == 1 && refused.out.contains("another XDP program"), "{refused:?}");
    assert_answers(&wire);
    drop(other_program);
    assert!(cluster.operator.run("node xdp on n1", &[]).out.contains("AF_XDP, copy mode"));

    // With this MTU at the other end, the device delivers short queries but drops their answers.
    let (socket, query) = (connect(&wire, wire.server.v4), Query::new("shop.example.", "SOA"));
    let query = query.edns(None).encode(1);
    wire.as_client(|| ip("link set peer0 mtu 68"));
    wait_for(&cluster, "the stall to be detected", |line| {
        socket.send(&query).unwrap();
        line["reason"]
            .as_str()
            .is_some_and(|reason| reason.contains("stopped receiving or sending"))
    });
    assert!(!wire.has_program());
}

#[test]
fn new_queues_are_used() {
    let Some(()) = enter() else { return };
    let wire = Wire::new(0, 2);
    let set_queues = |device: &str, kind: &str, count: &str| {
        assert!(
            Command::new("ethtool").args(["-L", device, kind, count]).status().unwrap().success()
        );
    };
    wire.as_client(|| set_queues("peer0", "tx", "1"));
    set_queues("wire0", "rx", "1");
    // veth has no zero copy, so the node must fall back to copy mode.
    let cluster = start("workers = 1\nxdp_zero_copy = true");
    wait_until_active(&cluster, 1);
    set_queues("wire0", "rx", "2");
    wire.as_client(|| set_queues("peer0", "tx", "2"));
    wait_until_active(&cluster, 2);
    for id in 0..40 {
        exchange(&connect(&wire, wire.server.v4), &traffic::www().encode(id));
    }
    wait_for(&cluster, "all queries to be counted", |line| line["packets"] == 40);
}

#[test]
fn switch_needs_an_operator_but_no_quorum() {
    let Some(()) = enter() else { return };
    let wires = [Wire::new(0, 1), Wire::new(1, 1)];
    let mut cluster = traffic::cluster(2);
    let upstream = [cluster.nodes[0].raft()];
    let mut observer = cluster.add_observer("o1", &Setup::default(), &upstream, &[]);
    traffic::www().until(observer.dns(), traffic::steers_to(0));
    let viewer = cluster.directory().join("viewer");
    cluster
        .operator
        .run("token add viewer --role viewer --for 1h --out", &[viewer.to_str().unwrap()]);
    let refused = Operator::new(&viewer.join("ctl.toml")).attempt("node xdp off n1", &[]);
    assert!(refused.err.contains("needs the role operator"), "{refused:?}");
    let refused = cluster.operator.attempt("node xdp on n2", &[]);
    assert!(refused.err.contains("n2 has no AF_XDP interfaces"), "{refused:?}");

    for (node, wire) in [&mut cluster.nodes[0], &mut observer].into_iter().zip(&wires) {
        let (device, address) = (&wire.server.device, wire.server.v4);
        let settings = format!("xdp = ['{device}']\nlisten = ['{address}:{DNS_PORT}', ");
        node.restart_with(|text| text.replace("listen = [", &settings));
        wait::until_true("the program to be attached", || wire.has_program());
    }
    cluster.nodes[1].kill();
    let refused = cluster.operator.attempt("node xdp off n2", &[]);
    assert!(refused.err.contains("cannot reach n2 at"), "{refused:?}");
    for (name, wire) in ["n1", "o1"].into_iter().zip(&wires) {
        let output = cluster.operator.run("node xdp off", &[name]).out;
        assert!(output.contains("sockets (switched by an operator)") && !wire.has_program());
        assert_answers(wire);
        cluster.operator.run("node xdp on", &[name]);
        assert!(wire.has_program());
        assert_answers(wire);
    }
    assert_eq!(observer.stop(), Some(0));
    assert!(!wires[1].has_program());
}
