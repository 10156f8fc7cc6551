//! Network faults between nodes: partition, one-way partition and slow link.

use crate::scene::Scene;
use gslb_tests::delay::DelayProxy;
use gslb_tests::node::RAFT_PORT;
use std::net::SocketAddr;
use std::time::Duration;

/// Isolates a follower, which must keep answering queries and report that it is cut off.
pub(crate) fn node_cut_off(scene: &mut Scene<'_>) {
    let (node, other) = scene.followers();
    cut_off(scene, node, other);
}

pub(crate) fn leader_cut_off(scene: &mut Scene<'_>) {
    let (leader, (other, _)) = scene.roles();
    cut_off(scene, leader, other);
}

fn cut_off(scene: &mut Scene<'_>, node: usize, other: usize) {
    let name = scene.name(node);
    scene.hosts.cut(node);
    scene.wait_for_changes();
    let warning = format!("{name} is cut off: check its network");
    scene.expect_warning(
        node,
        &["changes are refused", "answers continue from the last committed state", &warning],
    );
    scene.expect_warning(
        other,
        &[&format!("node {name} has been unreachable"), "the network is broken"],
    );
    scene.hosts.repair();
}

/// Blocks traffic from the leader to one follower, while that follower can still reach the leader.
pub(crate) fn cut_one_way(scene: &mut Scene<'_>) {
    let (leader, (deaf, other)) = scene.roles();
    scene.hosts.cut_one_way(leader, deaf);
    let (from, to) = (scene.name(leader), scene.name(deaf));
    let warning = format!("node {from} cannot reach {to}");
    scene.expect_warning(other, &[&warning, "although other nodes can", "firewalls"]);
    scene.wait_for_changes();
    scene.hosts.repair();
}

/// Suddenly adds a high latency between one node and the other two.
pub(crate) fn slow_link(scene: &mut Scene<'_>) {
    let (leader, (far, near)) = scene.roles();
    // Choose the one-way delay so that the resulting RTT is longer than the Raft timer preset is designed for.
    let delay = Duration::from_millis(match scene.timers {
        "region" => 40,
        "global" => 200,
        _ => 80,
    });
    let mut proxies = Vec::new();
    for other in [near, leader] {
        for (from, to) in [(far, other), (other, far)] {
            let target = SocketAddr::new(scene.hosts.address(to), RAFT_PORT);
            let proxy = DelayProxy::start(scene.hosts.own_address(), target, delay);
            scene.hosts.redirect(from, to, proxy.address());
            proxies.push(proxy);
        }
    }
    let names = [scene.name(far), scene.name(near)];
    let mut warning = vec!["high round-trip time between", "Check the network, or "];
    warning.extend(names.iter().map(String::as_str));
    scene.expect_warning(near, &warning);
    scene.wait_for_changes();
    scene.hosts.repair();
    drop(proxies);
}
