//! Tests the answers that clients get while regions, nodes and sites fail one after another.
//!
//! ```text
//! client -> Unbound -> 192.0.2.53, announced by three sites behind BIRD -> an HTTP server for each region
//! ```

use crate::anycast::routers::{drop_packets, stop_dropping_packets, three_sites, wait_for_routes};
use crate::dns::resolver::unbound;
use crate::traffic::{self, REGIONS};
use gslb_tests::client::Query;
use gslb_tests::cluster::Cluster;
use gslb_tests::endpoint::Endpoint;
use gslb_tests::hosts::Hosts;
use gslb_tests::node::{Node, RAFT_PORT};
use gslb_tests::wait;
use std::net::SocketAddr;
use std::time::Duration;

/// The fallback address that clients get while no region is up.
const FALLBACK: &str = "192.0.2.9";

/// Returns the traffic file, with short TTLs and a fallback for total outages.
fn file(servers: &[Endpoint; 3]) -> String {
    let fallback =
        format!("all_down = \"fallback\"\nfallback = [\"{FALLBACK}\", \"2001:db8::9\"]\n");
    traffic::file(servers)
        .replace("id = \"first-fra\"\n", &format!("id = \"first-fra\"\n{fallback}"))
        .replace("policy = \"first-fra\"\n", "policy = \"first-fra\"\nttl = 1\n")
}

/// Restarts all nodes with different Raft ports.
fn move_ports(cluster: &mut Cluster) {
    cluster.nodes.iter_mut().for_each(Node::kill);
    let (old, new) = (format!(":{RAFT_PORT}\""), format!(":{}\"", RAFT_PORT + 1_000));
    for node in &mut cluster.nodes {
        node.edit_config(|text| text.replace(&old, &new));
        node.start();
    }
}

#[test]
fn clients_reach_working_region_through_every_outage() {
    let Some(()) = Hosts::enter(&["bird", "unbound"]) else { return };
    let (mut cluster, hosts, _bird) = three_sites();
    for node in &mut cluster.nodes {
        node.restart_with_dns("when_stale = \"failover\"");
    }
    cluster.wait_for_voters();
    wait_for_routes(&cluster, &["n1 announced", "n2 announced", "n3 announced"]);
    let servers = [0, 1, 2].map(|_| Endpoint::start(hosts.own_address()));
    cluster.apply(&file(&servers));
    let resolver = SocketAddr::new(hosts.own_address(), 5300);
    let zones = "stub-zone:\n  name: \"shop.example.\"\n  stub-addr: 192.0.2.53\n";
    let _unbound = unbound(cluster.directory(), resolver, "  module-config: \"iterator\"\n", zones);
    let www = Query::new("www.shop.example.", "A").recursive().within(Duration::from_secs(1));
    let clients_get = |wanted: &str| {
        wait::until(&format!("clients to get {wanted}"), || {
            let answer = www.send(resolver).map_err(|error| error.to_string())?;
            if answer.data() == [wanted] { Ok(()) } else { Err(format!("{answer:?}")) }
        });
    };
    let [fra, iad, sin] = REGIONS.each_ref().map(traffic::Region::v4);
    clients_get(&fra);
    servers[0].answer_with(503);
    clients_get(&iad);

    // Two sites die, and the last site stops answering over TCP. When region `iad` then fails too, clients must still
    // move to region `sin`.
    cluster.nodes[0].kill();
    cluster.nodes[1].kill();
    drop_packets(&hosts, 2, &["tcp dport 53"]);
    clients_get(&iad);
    servers[1].answer_with(503);
    clients_get(&sin);

    // All nodes restart with new ports and regain a quorum.
    stop_dropping_packets(&hosts, 2);
    move_ports(&mut cluster);
    wait::until("a change to be accepted", || {
        let output = cluster.operator.attempt("set-weight sin 9 --reason", &["INC-1"]);
        if output.code == 0 { Ok(()) } else { Err(output) }
    });
    clients_get(&sin);

    servers[2].answer_with(503);
    clients_get(FALLBACK);
    servers[0].answer_with(200);
    clients_get(&fra);
}
