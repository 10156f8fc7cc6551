//! Tests a cluster whose nodes all change their ports or addresses at the same time.

use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::loopback;
use gslb_tests::node::{Node, RAFT_PORT};
use std::net::SocketAddr;

#[test]
fn nodes_that_get_new_ports_and_addresses_in_one_rollout_find_each_other() {
    let mut cluster = Cluster::form(&Setup::default());
    cluster.nodes.iter_mut().for_each(Node::kill);
    // All nodes get a new port. One also gets a new IP address, which the others learn only from their configuration
    // files.
    let port = RAFT_PORT + 1_000;
    let moved = loopback::fresh();
    let hosts = [cluster.nodes[0].address(), cluster.nodes[1].address(), moved];
    let places = hosts.map(|host| SocketAddr::new(host, port).to_string());
    for (node, place) in cluster.nodes.iter_mut().zip(&places) {
        let (old, new) = (format!("listen = \"{}\"", node.raft()), format!("listen = \"{place}\""));
        let peers = format!("[raft]\npeers = [\"{}\"]\n", places[2]);
        node.edit_config(|text| text.replace(&old, &new).replace("[raft]\n", &peers));
        node.start();
    }
    let what = "every node to be recorded at its new address";
    cluster.operator.until(what, "node list", |listed| {
        let text = listed.to_string();
        places.iter().all(|place| text.contains(place))
    });
    cluster.operator.run("node drain n1 --clear", &[]);
}
