//! Tests failures that only one node observes, and probe results obtained while there is no leader.

use crate::traffic::{self, steers_to, www};
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::hosts::Hosts;
use gslb_tests::operator::{Operator, find, list};
use gslb_tests::registers::only;
use gslb_tests::wait;
use serde_json::Value;
use std::sync::Arc;

const ALL: [usize; 3] = [0, 1, 2];

/// Waits until the endpoints of a region are in `state`, and exactly `downs` nodes vote that each endpoint is down.
fn wait_for(operator: &Operator, region: &str, state: &str, downs: usize) {
    let fits = |endpoint: &&Value| {
        let votes = list(&endpoint["votes"]);
        let down = votes.iter().filter(|vote| vote["up"] == false).count();
        endpoint["state"] == state && votes.len() == 3 && down == downs
    };
    let label = format!("{region} to be {state} with {downs} votes for down");
    operator.until(&label, "health", |health| {
        let endpoints = list(&health["endpoints"]).iter();
        let of_region: Vec<&Value> = endpoints.filter(|e| e["region"] == region).collect();
        of_region.len() == 2 && of_region.iter().all(fits)
    });
}

#[test]
fn endpoint_unreachable_from_one_node_stays_up() {
    let Some(()) = Hosts::enter(&[]) else { return };
    let hosts = Arc::new(Hosts::new(3));
    let servers = [0, 1, 2].map(|_| Endpoint::start(hosts.own_address()));
    let mut cluster = Cluster::form(&Setup { hosts: Some(Arc::clone(&hosts)), ..Setup::default() });
    cluster.apply(&traffic::file(&servers));
    wait_for(&cluster.operator, "fra", "up", 0);
    // One node loses its route to the endpoint. Only that node's vote changes.
    hosts.set_blocked(1, servers[0].address(), true);
    wait_for(&cluster.operator, "fra", "up", 1);
    for node in &cluster.nodes {
        assert!(steers_to(0)(&www().ask(node.dns())));
    }
    // A second node loses its route, so a majority votes down.
    hosts.set_blocked(2, servers[0].address(), true);
    wait_for(&cluster.operator, "fra", "down", 2);
    cluster.wait_for_answer(&ALL, &www(), steers_to(1));
    hosts.set_blocked(1, servers[0].address(), false);
    wait_for(&cluster.operator, "fra", "up", 1);
    cluster.wait_for_answer(&ALL, &www(), steers_to(0));
    assert_eq!(transitions_of_fra(&cluster), 3, "up, down, up");
    hosts.set_blocked(2, servers[0].address(), false);
    nodes_with_broken_network_abstain(&mut cluster, &hosts, &servers[0]);
}

fn transitions_of_fra(cluster: &Cluster) -> usize {
    let history = cluster.operator.json("health --history");
    list(&history["turns"])
        .iter()
        .filter(|transition| transition["endpoint"] == "web-fra-4")
        .count()
}

/// Checks that nodes that cannot reach their reference servers abstain, and vote again once their network has
/// recovered.
fn nodes_with_broken_network_abstain(cluster: &mut Cluster, hosts: &Hosts, server: &Endpoint) {
    let reference = Endpoint::start(hosts.own_address());
    for node in [1, 2] {
        let node = &mut cluster.nodes[node];
        node.restart_with(|text| format!("references = [\"{}\"]\n{text}", reference.address()));
        cluster.wait_for_voters();
    }
    wait_for(&cluster.operator, "fra", "up", 0);
    // Two of three nodes reach neither Frankfurt nor the reference server with which they check their network. They
    // abstain, so the third node decides.
    for node in [1, 2] {
        hosts.set_blocked(node, reference.address(), true);
        hosts.set_blocked(node, server.address(), true);
    }
    cluster.operator.until("two nodes to abstain", "health", |health| {
        list(&health["vantages"])
            .iter()
            .filter(|probing_node| probing_node["live"] == false)
            .count()
            == 2
    });
    for node in &cluster.nodes {
        assert!(steers_to(0)(&www().ask(node.dns())));
    }
    let history = cluster.operator.json("health --history");
    let down =
        list(&history["turns"]).iter().filter(|transition| transition["up"] == false).count();
    assert_eq!(down, 2, "expected only the earlier failure of each address family: {history}");
    // The two nodes reach the reference server again, but not Frankfurt. Their votes count again, so Frankfurt goes
    // down.
    [1, 2].into_iter().for_each(|node| hosts.set_blocked(node, reference.address(), false));
    wait_for(&cluster.operator, "fra", "down", 2);
    cluster.wait_for_answer(&ALL, &www(), steers_to(1));
}

#[test]
fn probes_continue_without_leader_and_count_later() {
    let (mut cluster, servers) = traffic::probed(3);
    wait_for(&cluster.operator, "fra", "up", 0);
    cluster.nodes[0].kill();
    cluster.nodes[1].kill();
    let left = only(&cluster, 2);
    let change = || left.attempt("set-weight iad 7", &[]);
    wait::until_matches("changes to be refused", change, |output| output.code == 1);
    // From now on, all probes come from the surviving node.
    let before = servers[0].requests();
    wait::until_true("probes to continue", || servers[0].requests() > before + 10);
    servers[0].answer_with(500);
    left.until("the node's own verdict to change", "health --probes", |health| {
        let probe = find(&health["probes"], "endpoint", "web-fra-4");
        probe["phase"] == "down" && probe["node"] == 3
    });
    // Answers still follow the last committed state.
    assert!(steers_to(0)(&www().ask(cluster.nodes[2].dns())));
    cluster.nodes[0].start();
    cluster.nodes[1].start();
    wait_for(&cluster.operator, "fra", "down", 3);
    cluster.wait_for_answer(&ALL, &www(), steers_to(1));
}
