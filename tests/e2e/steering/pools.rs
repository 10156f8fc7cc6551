//! Tests a signed name with several pools on a real node and an observer, and the denial of AAAA with Unbound.

use crate::dns::resolver::unbound;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::{find, list};
use gslb_tests::{loopback, programs, wait};
use std::collections::BTreeSet;
use std::net::SocketAddr;

const NAME: &str = "www.g.example.";
const BLUE: &str = "192.0.2.1";
const GREEN: &str = "192.0.2.3";

fn traffic_file(office: &str) -> String {
    format!(
        r#"regions = [{{ id = "fra" }}, {{ id = "iad" }}]
zones = [{{ name = "g.example", records = "@ 60 SOA ns1 host 1 3600 600 86400 60\n@ 60 NS ns.example.net." }}]
policies = [{{ id = "first", filters = [{{ kind = "failover", order = ["fra", "iad"] }}] }}]
pools = [
    {{ id = "blue", endpoints = [
        {{ id = "b1", region = "fra", address = "{BLUE}" }},
        {{ id = "b6", region = "fra", address = "2001:db8::1" }},
        {{ id = "b2", region = "iad", address = "192.0.2.2" }},
    ] }},
    {{ id = "green", endpoints = [{{ id = "g1", region = "fra", address = "{GREEN}" }}] }},
    {{ id = "office", endpoints = [{{ id = "o1", region = "iad", address = "10.20.0.1" }}] }},
]
[[names]]
name = "{NAME}"
policy = "first"
pools = [{{ pool = "blue" }}, {{ pool = "green", weight = 0 }}, {{ pool = "office", sources = ["{office}"] }}]
"#
    )
}

#[track_caller]
fn expect(nodes: &[SocketAddr], query: &Query, addresses: &[&str]) {
    for node in nodes {
        wait::until("the expected addresses", || {
            let got = BTreeSet::from_iter((0..60).flat_map(|_| query.ask(*node).data()));
            if got.iter().eq(addresses) { Ok(()) } else { Err(got) }
        });
    }
}

#[test]
fn shifts_drains_and_sources_reach_members_observers_and_validators() {
    let setup = Setup { nodes: 1, ..Setup::default() };
    let mut cluster = Cluster::form(&setup);
    let observer = cluster.add_observer("edge", &setup, &[cluster.nodes[0].raft()], &[]);
    let office = loopback::fresh();
    cluster.apply(&traffic_file(&office.to_string()));
    let (operator, nodes) = (&cluster.operator, [cluster.nodes[0].dns(), observer.dns()]);
    operator.run("dnssec enable g.example --wait --reason test", &[]);
    let public = Query::new(NAME, "A");
    expect(&nodes, &public, &[BLUE]);
    expect(&nodes, &public.clone().source(office), &["10.20.0.1"]);
    let explained =
        operator.run(&format!("explain {NAME} --client 203.0.113.9 --resolver {office}"), &[]).out;
    assert!(explained.contains("so pool office answers"), "{explained}");

    let plan = operator.run(&format!("shift {NAME} green 50% --plan"), &[]);
    assert!((plan.out + &plan.err).contains("blue gets 50 % (was 100 %), green gets 50 % (was 0"));
    operator.run(&format!("shift {NAME} green 50% --wait"), &[]);
    expect(&nodes, &public, &[BLUE, GREEN]);
    let shifted = operator.json(&format!("shift {NAME} green 100% --for 1h --wait"));
    expect(&nodes, &public, &[GREEN]);
    assert_eq!(list(&operator.json("weights")["shifts"]).len(), 2);
    operator.run("undo --wait", &[shifted["revision"].as_str().unwrap()]);
    expect(&nodes, &public, &[BLUE, GREEN]);
    let names = operator.json("names");
    assert_eq!(find(&list(&names["names"])[0]["pools"], "pool", "green")["share"], 0.5);

    operator.run("drain fra --for 1h --reason test --wait", &[]);
    expect(&nodes, &public, &["192.0.2.2"]);
    programs::need(&["unbound"]);
    let anchor = operator.run("dnssec ds g.example --dnskey", &[]).out;
    for node in nodes {
        assert_denial_keeps_ipv4(&anchor, node);
    }
}

/// Checks that a resolver which answers from cached denials (RFC 8198) still resolves A after the denial of AAAA.
fn assert_denial_keeps_ipv4(anchor: &str, node: SocketAddr) {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("anchor.key"), anchor).unwrap();
    let server = "  module-config: \"validator iterator\"\n  trust-anchor-file: \"anchor.key\"\n  \
                  aggressive-nsec: yes\n  qname-minimisation: no\n";
    let zones =
        format!("stub-zone:\n  name: \"g.example\"\n  stub-addr: {}@{}\n", node.ip(), node.port());
    let resolver = SocketAddr::new(loopback::fresh(), 5300);
    let _unbound = unbound(dir.path(), resolver, server, &zones);
    let denied = Query::new(NAME, "AAAA").recursive().until(resolver, |it| it.rcode == "NOERROR");
    assert!(denied.answers.is_empty(), "{denied:?}");
    assert_eq!(Query::new(NAME, "A").recursive().ask(resolver).data(), ["192.0.2.2"]);
}
