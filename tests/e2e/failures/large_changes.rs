//! Tests failover during large changes, and the fallback after a change has crashed a node.

use crate::traffic::{self, REGIONS, steers_to, www};
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::node::Node;
use gslb_tests::{programs, wait};
use std::collections::BTreeSet;
use std::process::Command;

/// Returns the usual traffic file, plus `names` names for a pool in a single region. The pool has more endpoints than
/// fit into one answer.
fn with_large_pool(names: usize, endpoints: usize) -> String {
    let mut file = TrafficFile::extending(traffic::file(&[]));
    file.pool("edge");
    for n in 1..=endpoints {
        file.endpoint(format!("e{n}"), "sin").address(format!("192.0.2.{n}"));
        file.endpoint(format!("f{n}"), "sin").address(format!("2001:db8:1::{n}"));
    }
    for n in 0..names {
        file.name(format!("n{n}.shop.example."), "edge");
    }
    file.finish()
}

/// Returns the addresses in the signed answers for the first `names` names.
fn signed_addresses(node: &Node, names: usize) -> BTreeSet<String> {
    let mut addresses = BTreeSet::new();
    for n in 0..5 * names {
        let query = Query::new(&format!("n{}.shop.example.", n % names), "A").dnssec();
        let answer = query.subnet(&format!("198.18.{n}.0/24")).ask(node.dns());
        assert!(answer.answers.iter().any(|record| record.contains("RRSIG")), "{answer:?}");
        addresses.extend(answer.data().into_iter().filter(|data| data.starts_with("192.0.2.")));
    }
    addresses
}

#[test]
fn observer_signature_store_grows_for_large_zone() {
    let setup = Setup { nodes: 1, ..Setup::default() };
    let mut cluster = Cluster::form(&setup);
    let observer = cluster.add_observer("o1", &setup, &[cluster.nodes[0].raft()], &[]);
    // These names need 25,000 signatures. The signature store must grow for them, because it is smaller than that while
    // no zone is signed.
    cluster.apply(&with_large_pool(200, 125));
    cluster.operator.run("dnssec enable shop.example --reason", &["CHG-1"]);
    for node in [&cluster.nodes[0], &observer] {
        wait::until("the signed zone", || {
            let keys = Query::new("shop.example.", "DNSKEY").ask(node.dns());
            if keys.answers.is_empty() { Err(keys.rcode) } else { Ok(()) }
        });
    }
    assert!(!signed_addresses(&observer, 20).is_empty());
}

#[test]
fn drain_overtakes_build_and_two_crashes_abandon_it() {
    let mut cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    // This configuration needs 500,000 signatures, so signing it takes far longer than the test waits.
    cluster.apply(&with_large_pool(4_000, 125));
    let builds = |node: &Node| node.log().matches("building a large change parts=[Keys]").count();
    let is_unsigned =
        |node: &Node| Query::new("shop.example.", "DNSKEY").ask(node.dns()).answers.is_empty();
    cluster.nodes[0].restart_with(|config| format!("{config}\n[budget]\ncpu = \"100ms\"\n"));
    www().until(cluster.nodes[0].dns(), steers_to(0));
    cluster.operator.retry("dnssec enable shop.example --override-safety --reason", &["CHG-1"]);
    wait::until_true("the build", || builds(&cluster.nodes[0]) == 1);

    cluster.operator.run("drain fra --for 1h --wait --reason test", &[]);
    assert_eq!(www().ask(cluster.nodes[0].dns()).data(), [REGIONS[1].v4()]);
    assert!(is_unsigned(&cluster.nodes[0]));

    let node = &mut cluster.nodes[0];
    node.kill();
    node.start();
    wait::until_true("the second build", || builds(node) == 2);
    node.kill();
    node.start();
    www().until(node.dns(), steers_to(1));
    assert!(is_unsigned(node));
    cluster.operator.wait_for("status --wide", "died twice while it built the DNSSEC signatures");
    cluster.operator.retry("clear fra --wait", &[]);
    assert_eq!(www().ask(cluster.nodes[0].dns()).data(), [REGIONS[0].v4()]);

    cluster.operator.run("dnssec disable shop.example --force --wait --reason", &["CHG-2"]);
    cluster
        .operator
        .until("a clean status", "status", |status| !status.to_string().contains("died twice"));
    assert_eq!(builds(&cluster.nodes[0]), 2);
}

/// Returns the memory of a node as `ulimit -d` counts it, in KiB.
fn data_kib(node: &mut Node) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", node.process().id())).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmData:")).unwrap();
    line.split_whitespace().next().unwrap().parse().unwrap()
}

fn limit_data(node: &mut Node, kib: u64) {
    let (id, limit) = (node.process().id().to_string(), format!("--data={}", kib << 10));
    let status = Command::new("prlimit").args(["--pid", &id, "--core=0", &limit]).status();
    assert!(status.unwrap().success());
}

#[test]
fn small_observer_skips_large_zone_and_recovers() {
    programs::need(&["prlimit"]);
    let setup = Setup { nodes: 1, ..Setup::default() };
    let mut cluster = Cluster::form(&setup);
    cluster.apply(&traffic::file(&[]));
    let mut observer = cluster.add_observer("o1", &setup, &[cluster.nodes[0].raft()], &[]);
    www().until(observer.dns(), steers_to(0));
    wait::until_true("the stored state", || observer.directory.join("data/serving").exists());
    let limit_kib = data_kib(&mut observer) + (24 << 10);
    limit_data(&mut observer, limit_kib);

    // The zone needs 19 MiB of memory while it is received, and another 19 MiB once it is decoded. Together that
    // exceeds the observer's memory limit.
    let records = format!("$GENERATE 1-70000 h$ 60 TXT {}\nwww-static", "x".repeat(250));
    let large = cluster.write("large.toml", traffic::file(&[]).replace("www-static", &records));
    let operator = &cluster.operator;
    let applied = operator.run("apply --json -f", &[&large]).json();
    wait::until_true("the fallback", || {
        if observer.process().exit_status().is_some() {
            observer.kill();
            observer.start();
            limit_data(&mut observer, limit_kib);
        }
        operator.attempt("status --wide", &[]).out.contains("node o1 died twice")
    });
    assert!(observer.log().contains("skipping its large objects"), "{}", observer.log());
    www().until(observer.dns(), steers_to(0));
    assert_eq!(Query::new("h7.shop.example.", "TXT").ask(observer.dns()).rcode, "NXDOMAIN");
    operator.run("drain fra --for 1h --reason test", &[]);
    www().until(observer.dns(), steers_to(1));

    operator.run("undo --accept removal=70000", &[applied["revision"].as_str().unwrap()]);
    operator.run("record set later.shop.example TXT recovered", &[]);
    let later = Query::new("later.shop.example.", "TXT");
    later.until(observer.dns(), |answer| !answer.answers.is_empty());
    operator.until("a clean status", "status", |status| !status.to_string().contains("died twice"));
}

#[test]
fn explain_and_undo_work_during_fallback() {
    let mut cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    cluster.apply(&traffic::file(&[]));
    cluster.operator.run("dnssec enable shop.example --wait --reason", &["CHG-1"]);
    cluster.nodes[0].restart_with(|config| format!("{config}\n[budget]\ncpu = \"100ms\"\n"));
    www().until(cluster.nodes[0].dns(), steers_to(0));
    let builds = |node: &Node| node.log().matches("large change parts=[Configuration]").count();
    let before = builds(&cluster.nodes[0]);
    // This configuration needs 500,000 signatures, so signing it takes far longer than the test waits.
    let large = cluster.write("large.toml", with_large_pool(4_000, 125));
    cluster.operator.retry("apply --override-safety --reason CHG-2 -f", &[&large]);
    for deaths in 1..=2 {
        let node = &mut cluster.nodes[0];
        wait::until_true("the build", || builds(node) == before + deaths);
        node.kill();
        node.start();
    }
    let operator = &cluster.operator;
    operator.wait_for("status --wide", "died twice while it built the configuration");
    operator.wait_for("status --wide", "committed configuration, which that node does not serve");

    let explained = operator.json("explain n7.shop.example --client 192.0.2.1");
    assert!(explained["decision"].is_null(), "{explained}");
    assert!(explained["summary"].to_string().contains("last state that worked"), "{explained}");

    let small = cluster.write("small.toml", traffic::file(&[]));
    let refused = operator.attempt("apply -f", &[&small]);
    assert!(refused.code == 1 && refused.err.contains("max-removal"), "{refused:?}");
    let history = operator.json("history");
    operator.run("undo --wait", &[history["applied"][0]["revision"].as_str().unwrap()]);
    operator.until("a clean status", "status", |status| !status.to_string().contains("died twice"));
}

mod smoke {
    use super::*;

    #[test]
    fn drained_endpoint_leaves_signed_answers_at_once() {
        const NAMES: usize = 40;
        let setup = Setup { nodes: 1, ..Setup::default() };
        let mut cluster = Cluster::form(&setup);
        let observer = cluster.add_observer("o1", &setup, &[cluster.nodes[0].raft()], &[]);
        cluster.apply(&with_large_pool(NAMES, 24));
        cluster.operator.run("dnssec enable shop.example --wait --reason", &["CHG-1"]);
        Query::new("shop.example.", "DNSKEY")
            .until(observer.dns(), |keys| !keys.answers.is_empty());
        let mut healthy: BTreeSet<String> = (1..=24).map(|n| format!("192.0.2.{n}")).collect();
        // Drain two endpoints, one after the other. Right after each drain, signed answers must contain no drained
        // endpoint. Until signing has caught up, the node can use only address sets that it signed earlier, and these must
        // not bring the first endpoint back.
        for n in [1, 12] {
            cluster.operator.run(&format!("drain e{n} --for 1h --wait --reason test"), &[]);
            healthy.remove(&format!("192.0.2.{n}"));
            assert!(signed_addresses(&cluster.nodes[0], NAMES).is_subset(&healthy));
        }
        for node in [&cluster.nodes[0], &observer] {
            wait::until_matches(
                "all healthy endpoints",
                || signed_addresses(node, NAMES),
                |all| *all == healthy,
            );
        }
    }
}
