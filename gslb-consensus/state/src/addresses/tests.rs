//! Tests of the votes on addresses, and of the addresses that they remove from the answers.

use super::{AddressReport, Exclusion};
use crate::bench::{Bench, endpoint, record, set_override};
use crate::command::{ExpireProbingNode, ReportProbes};
use crate::feed::Serving;
use crate::health::PauseProbes;
use crate::hosts::PutHosts;
use crate::{Command, Generation, OverrideKind, Report, RestoreDetails, State};
use gslb_test_traffic::TrafficFile;
use std::collections::BTreeSet;

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("a.example").records("@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53");
    file.region("fra");
    file.monitor("m", "tcp").port(80);
    file.pool("lb").monitor("m");
    file.endpoint("f1", "fra").alias("lb.example.net");
    file.endpoint("f2", "fra").address("198.51.100.1");
    file.name("a.example", "lb");
    file.finish()
}

const A: &str = "192.0.2.1";
const B: &str = "192.0.2.2";
const C: &str = "192.0.2.3";
const V6: &str = "2001:db8::1";
const NONE: [&str; 0] = [];

fn resolve(bench: &mut Bench, addresses: &[&str]) {
    let addresses = addresses.iter().map(|text| text.parse().unwrap()).collect();
    let hosts = [("lb.example.net".parse().unwrap(), Some(addresses))].into();
    bench.done(Command::PutHosts(PutHosts { hosts }));
}

/// Builds a node's report on the endpoints and on the addresses of endpoint `f1`.
fn report(state: &State, node: u64, up: bool, endpoints: &[&str], addresses: &[&str]) -> Command {
    let changes = endpoints.iter().map(|id| (id.parse().unwrap(), up, "x".to_owned())).collect();
    let report = Report { node, incarnation: 1, seq: state.index + 1, changes };
    let address = |text: &&str| AddressReport {
        degraded: None,
        endpoint: "f1".parse().unwrap(),
        address: text.parse().unwrap(),
        up,
        reason: "x".to_owned(),
    };
    let addresses = addresses.iter().map(address).collect();
    Command::ReportProbes(ReportProbes::new(state, report, BTreeSet::new(), addresses))
}

fn vote(bench: &mut Bench, nodes: &[u64], up: bool, addresses: &[&str]) {
    for node in nodes {
        bench.done(report(&bench.state, *node, up, &["f1"][..usize::from(up)], addresses));
    }
}

/// Builds a cluster of three nodes that all find the addresses `A` and `B` up.
fn cluster() -> Bench {
    let mut bench = Bench::new(Generation::NEWEST, 3, &traffic_file());
    resolve(&mut bench, &[A, B, V6]);
    vote(&mut bench, &[1, 2, 3], true, &[A, B]);
    bench
}

/// Returns the addresses that answers omit, which must be the same on an observer and after a restart.
fn excluded(state: &State) -> Vec<String> {
    let of = |state: &State| -> Vec<String> {
        let pool = state.with_addresses(&state.config.pools["lb"]);
        let out = pool.endpoints.iter().filter(|it| state.exclusion(&pool, it).is_some());
        out.map(|it| it.target.to_string()).collect()
    };
    assert_eq!(of(state), of(Serving::from_state(state).state()));
    assert_eq!(State::decode(&state.encode()).unwrap(), *state);
    of(state)
}

#[test]
fn quorum_decides_each_address() {
    let mut bench = cluster();
    vote(&mut bench, &[1], false, &[A]);
    assert_eq!(excluded(&bench.state), NONE);
    vote(&mut bench, &[2], false, &[A]);
    assert_eq!(excluded(&bench.state), [A]);
    vote(&mut bench, &[1], true, &[A]);
    assert_eq!(excluded(&bench.state), NONE);
}

#[test]
fn only_nodes_with_a_vote_decide_on_a_family() {
    let mut bench = cluster();
    assert_eq!(excluded(&bench.state), NONE, "no node can probe IPv6");
    vote(&mut bench, &[3], false, &[V6]);
    assert_eq!(excluded(&bench.state), [V6]);
}

#[test]
fn no_address_is_excluded_unless_another_is_up() {
    let mut bench = cluster();
    vote(&mut bench, &[1, 2, 3], false, &[A, B]);
    assert_eq!(excluded(&bench.state), NONE);
    vote(&mut bench, &[1, 2], true, &[B]);
    assert_eq!(excluded(&bench.state), [A]);
}

#[test]
fn forced_endpoint_keeps_all_addresses() {
    let mut bench = cluster();
    vote(&mut bench, &[1, 2, 3], false, &[A]);
    bench.done(set_override(endpoint("f1"), OverrideKind::ForceUp, 60_000));
    assert_eq!(excluded(&bench.state), NONE);
    bench.pass(60_000);
    assert_eq!(excluded(&bench.state), [A]);
}

#[test]
fn new_address_waits_while_its_family_has_one_that_is_up() {
    let mut bench = cluster();
    resolve(&mut bench, &[A, C, V6, "2001:db8::2"]);
    assert_eq!(excluded(&bench.state), [C]);
    let waiting = [(C.parse().unwrap(), Exclusion::Waiting)].into();
    assert_eq!(bench.state.excluded_addresses["f1"], waiting);
    vote(&mut bench, &[1, 2], false, &[A]);
    assert_eq!(excluded(&bench.state), NONE, "the new address is needed");
    vote(&mut bench, &[1], true, &[C]);
    assert_eq!(excluded(&bench.state), [A]);
}

#[test]
fn health_ends_with_its_address_or_target() {
    let mut bench = cluster();
    vote(&mut bench, &[1, 2, 3], false, &[A]);
    resolve(&mut bench, &[B]);
    vote(&mut bench, &[1], false, &[A]);
    assert_eq!(bench.state.address_health["f1"].addresses.len(), 1);
    assert!(bench.state.excluded_addresses.is_empty());
    for changed in [
        traffic_file().replace("port = 80", "port = 81"),
        traffic_file().replace("monitor = \"m\"\n", ""),
        traffic_file().replace("\"lb.example.net\"", "\"lb.example.net\"\nprobe = \"192.0.2.9\""),
        traffic_file().replace("\"f1\"", "\"f3\""),
    ] {
        let mut bench = cluster();
        vote(&mut bench, &[1, 2, 3], false, &[A]);
        bench.put(&changed);
        assert!(bench.state.address_health.is_empty(), "{changed}");
        assert!(bench.state.excluded_addresses.is_empty(), "{changed}");
    }
}

#[test]
fn votes_of_a_silent_node_are_dropped() {
    let mut bench = cluster();
    vote(&mut bench, &[1, 2], false, &[A]);
    for node in [1, 2] {
        let seq = bench.state.health.probing_nodes[&node].seq;
        bench.done(Command::ExpireProbingNode(ExpireProbingNode { node, incarnation: 1, seq }));
    }
    assert_eq!(excluded(&bench.state), NONE);
}

#[test]
fn pause_freezes_addresses_and_lets_new_ones_in() {
    let mut bench = cluster();
    let (region, reason) = ("fra".parse().unwrap(), "test".to_owned());
    bench.done(Command::PauseProbes(PauseProbes {
        region,
        for_ms: Some(1_000),
        reason,
        app: None,
    }));
    vote(&mut bench, &[1, 2, 3], false, &[A]);
    resolve(&mut bench, &[A, B, C]);
    assert_eq!(excluded(&bench.state), NONE);
    bench.pass(1_000);
    assert_eq!(excluded(&bench.state), [A]);
}

#[test]
fn dead_address_stays_out_after_a_restore() {
    let mut bench = cluster();
    vote(&mut bench, &[1, 2, 3], false, &[A]);
    let restored = bench.state.restored(2, 9, record("n9"), RestoreDetails::default());
    assert_eq!(excluded(&restored), [A]);
    assert!(restored.address_health["f1"].addresses.values().all(|it| it.votes.is_empty()));
}

#[test]
fn report_in_flight_does_not_apply_to_a_new_target() {
    let mut bench = cluster();
    let in_flight = report(&bench.state, 1, false, &["f1", "f2"], &[]);
    bench.put(&traffic_file().replace("198.51.100.1", "198.51.100.2"));
    bench.done(in_flight);
    assert!(bench.state.health.is_up(&"f2".parse().unwrap()));
    assert!(
        !bench.state.health.votes.get("f1").unwrap()[&1].up,
        "the verdict on the unchanged target counts"
    );
}

#[test]
fn repeated_report_changes_no_vote() {
    let mut bench = cluster();
    let old = report(&bench.state, 1, false, &[], &[V6]);
    vote(&mut bench, &[1], true, &[V6]);
    bench.done(old);
    assert_eq!(excluded(&bench.state), NONE);
}

#[test]
fn addresses_are_probed_only_if_answers_contain_them() {
    let cname = traffic_file()
        .replace("\"a.example\"\npool", "\"www.a.example\"\npool")
        .replace("address = \"198.51.100.1\"", "alias = \"lb.example.org\"");
    for (generation, text, count) in [
        (Generation::NEWEST, traffic_file(), 1),
        (Generation::FOURTEENTH, traffic_file(), 0),
        (Generation::NEWEST, cname, 0),
    ] {
        let mut bench = Bench::new(generation, 1, &text);
        resolve(&mut bench, &[A, B]);
        assert_eq!(bench.state.probed_addresses().len(), count, "{generation} {text}");
    }
}
