//! Tests that weighted draws give every region its share, and that `set-weight` moves traffic under every policy.

use crate::traffic::{self, REGIONS};
use gslb_tests::client::Query;
use gslb_tests::cluster::Cluster;
use gslb_tests::operator::{find, list};
use gslb_tests::wait;
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// Returns each region's percentage of the answers to one client, according to `explain`.
fn shares(cluster: &Cluster, name: &str) -> Vec<(String, f64)> {
    // The test GeoIP database locates this client in Frankfurt.
    let explanation = cluster.operator.json(&format!("explain {name} --client 10.1.7.9"));
    let share = |region: &Value| {
        let id = region["id"].as_str().unwrap().to_owned();
        (id, (region["share"].as_f64().unwrap() * 1e4).round() / 1e2)
    };
    list(&explanation["decision"]["regions"]).iter().map(share).collect()
}

/// Returns how many of `clients` German clients are routed to Frankfurt.
fn count_routed_to_fra(cluster: &Cluster, node: usize, name: &str, clients: u32) -> u32 {
    let server = cluster.nodes[node].dns();
    let fra = REGIONS[0].v4();
    let answer_for = |client: u32| {
        let subnet = format!("10.1.{}.{}/32", client / 256, client % 256);
        Query::new(name, "A").subnet(&subnet).ask(server).data()
    };
    (0..clients).map(|client| u32::from(answer_for(client) == [fra.clone()])).sum()
}

const CLIENTS: u32 = 1_500;

fn ask(server: SocketAddr, client: u32) -> String {
    let [_, a, b, c] = (client * 7919 + 65_536).to_be_bytes();
    let query = Query::new("shares.shop.example.", "A").subnet(&format!("{a}.{b}.{c}.0/24"));
    let data = query.ask(server).data();
    assert_eq!(data.len(), 1, "each region has one endpoint");
    data[0].clone()
}

/// Counts the answers with each address; `client` maps the number of a query to its client.
fn draws(server: SocketAddr, client: impl Fn(u32) -> u32) -> BTreeMap<String, u32> {
    let mut counts = BTreeMap::new();
    for n in 0..CLIENTS {
        *counts.entry(ask(server, client(n))).or_insert(0) += 1;
    }
    counts
}

/// Asserts that each region's count is within six standard deviations of its expected share.
fn assert_shares(counts: &BTreeMap<String, u32>, weights: [u32; 3]) {
    let (total, sum) = (counts.values().sum::<u32>(), weights.iter().sum::<u32>());
    for (region, weight) in REGIONS.iter().zip(weights) {
        let share = f64::from(weight) / f64::from(sum);
        let expected = share * f64::from(total);
        let allowed = 6.0 * (expected * (1.0 - share)).sqrt();
        let got = f64::from(counts.get(&region.v4()).copied().unwrap_or(0));
        assert!((got - expected).abs() <= allowed, "{}: {got} of {total}, {counts:?}", region.id);
    }
}

fn shares_follow_the_weights_over_many_clients(cluster: &Cluster) {
    let server = cluster.nodes[0].dns();
    assert_shares(&draws(server, |n| n), [60, 30, 10]);
    cluster.operator.run("set-weight fra 10 --wait", &[]);
    assert_shares(&draws(server, |n| n), [10, 30, 10]);
    cluster.operator.run("set-weight sin 0 --wait", &[]);
    assert_shares(&draws(server, |n| n), [10, 30, 0]);
}

fn shares_follow_the_weights_for_a_single_resolver(cluster: &Cluster) {
    assert_shares(&draws(cluster.nodes[1].dns(), |_| 0), [60, 30, 10]);
}

fn previous_weight_returns_under_a_new_leader(mut cluster: Cluster) {
    let leader = cluster.leader();
    cluster.operator.run("set-weight fra 70 --wait", &[]);
    let out = cluster.operator.run("set-weight fra 0 --for 2s", &[]).out;
    assert!(out.contains("after 2s, fra returns to the runtime weight 70"), "{out}");
    cluster.nodes[leader].kill();
    cluster.operator.wait_for("audit", "weight 0 of region fra has expired");
    cluster.operator.until("the previous weight to return", "weights", |reply| {
        find(&reply["weights"], "region", "fra")["weight"] == 70
    });
    wait::until_true("fra to get its clients back", || {
        count_routed_to_fra(&cluster, (leader + 1) % 3, "near.shop.example.", 50) == 50
    });
}

mod smoke {
    use super::*;

    #[test]
    fn set_weight_moves_traffic_under_every_policy() {
        let cluster = traffic::cluster(3);
        let operator = &cluster.operator;
        for name in ["near.shop.example.", "www.shop.example."] {
            assert_eq!(count_routed_to_fra(&cluster, 0, name, 50), 50);
        }
        // Lower the weight of region `fra` from the declared 60 to 12, so that it keeps a fifth of its traffic.
        let output = operator.run("set-weight fra 20% --wait", &[]).out;
        let expected = ["fra keeps ", " % of its traffic; ", " of all traffic moves, "];
        assert!(expected.iter().all(|part| output.contains(part)), "{output}");
        for (name, next) in [("near.shop.example.", "iad"), ("www.shop.example.", "iad")] {
            let shares = shares(&cluster, name);
            assert!(shares.contains(&("fra".to_owned(), 20.0)), "{name}: {shares:?}");
            assert!(shares.contains(&(next.to_owned(), 80.0)), "{name}: {shares:?}");
            for node in 0..cluster.nodes.len() {
                // About 200 of 1,000 clients must be routed to Frankfurt. Allow six standard deviations.
                let got = count_routed_to_fra(&cluster, node, name, 1_000);
                assert!((124..=276).contains(&got), "{name}: {got} of 1000 at node {node}");
            }
        }
        let again = operator.run("set-weight fra 12", &[]).out;
        assert!(again.contains("no traffic moves: the weight of fra is already 12"), "{again}");
        let out = operator.run("drain fra --for 2h --wait", &["--reason", "CHG-1"]).out;
        assert!(out.contains("fra gets no traffic until ") && out.contains(" UTC; "), "{out}");
        let back = operator.run("clear fra --wait", &[]).out;
        assert!(back.contains("fra gets ") && back.contains(" of all traffic"), "{back}");
        operator.run("set-weight fra --clear --wait", &[]);
        assert_eq!(count_routed_to_fra(&cluster, 0, "near.shop.example.", 50), 50);
        shares_follow_the_weights_for_a_single_resolver(&cluster);
        shares_follow_the_weights_over_many_clients(&cluster);
        previous_weight_returns_under_a_new_leader(cluster);
    }
}
