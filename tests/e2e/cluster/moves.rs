//! Tests a cluster whose nodes all change their ports or addresses at the same time.

use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::loopback;
use gslb_tests::node::{Node, RAFT_PORT};
use std::net::SocketAddr;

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
