//! Tests nodes that are not at the addresses that the cluster has recorded.

use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::hosts::Hosts;
use gslb_tests::node::{Node, RAFT_PORT};
use gslb_tests::{loopback, traffic};
use std::net::SocketAddr;
use std::sync::Arc;

#[test]
fn nodes_find_each_other_after_address_changes() {
    let mut cluster = Cluster::form(&Setup::default());
    cluster.nodes.iter_mut().for_each(Node::kill);
    // All nodes get a new port. One also gets a new IP address, which the others learn only from their configuration
    // files.
    let port = RAFT_PORT + 1_000;
    let moved = loopback::fresh();
    let hosts = [cluster.nodes[0].address(), cluster.nodes[1].address(), moved];
    let addresses = hosts.map(|host| SocketAddr::new(host, port).to_string());
    for (node, address) in cluster.nodes.iter_mut().zip(&addresses) {
        let (old, new) =
            (format!("listen = \"{}\"", node.raft()), format!("listen = \"{address}\""));
        let peers = format!("[raft]\npeers = [\"{}\"]\n", addresses[2]);
        node.edit_config(|text| text.replace(&old, &new).replace("[raft]\n", &peers));
        node.start();
    }
    let label = "every node to be recorded at its new address";
    cluster.operator.until(label, "node list", |listed| {
        let text = listed.to_string();
        addresses.iter().all(|address| text.contains(address))
    });
    cluster.operator.run("node drain n1 --clear", &[]);
}

#[test]
fn node_whose_host_name_is_outdated_is_found_at_its_source_address() {
    let Some(()) = Hosts::enter(&[]) else { return };
    let setup = Setup { hosts: Some(Arc::new(Hosts::new(3))), ..Setup::default() };
    let mut cluster = Cluster::form(&setup);
    // For the other nodes, this name resolves to an address without a listener, like the cached name of a replaced pod.
    let name = format!("localhost:{RAFT_PORT}");
    let advertise = format!("[raft]\nadvertise = \"{name}\"\n");
    cluster.nodes[2].restart_with(|text| text.replace("[raft]\n", &advertise));
    cluster
        .operator
        .until("the name to be recorded", "node list", |listed| listed.to_string().contains(&name));
    cluster.nodes[2].kill();
    cluster.nodes[2].start();
    cluster.apply(&traffic::file(&[]));
    traffic::www().until(cluster.nodes[2].dns(), |answer| !answer.data().is_empty());
    let found = format!("at=\"{}\"", cluster.nodes[2].raft());
    assert!(cluster.logs().contains(&found), "{}", cluster.logs());
}
