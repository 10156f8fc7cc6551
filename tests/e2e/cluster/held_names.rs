//! Tests that a node without a quorum and its observers hold a name during the upgrade from 0.9, in both directions.

use crate::traffic::{self, REGIONS, steers_to, www};
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::{Query, Response};
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::node::{Node, with_failover};
use gslb_tests::old::{self, RELEASED};
use gslb_tests::programs::Programs;
use gslb_tests::wait;

/// Positions in [`REGIONS`]. Each region has the member with the same position.
const FRA: usize = 0;
const IAD: usize = 1;
const SIN: usize = 2;

fn db() -> Query {
    Query::new("db.shop.example.", "A")
}

/// Returns a file in which the names `db`, with `single_site`, and `www` share a pool. Both prefer fra to iad.
fn traffic_file(servers: &[Endpoint]) -> String {
    let mut file = TrafficFile::extending(traffic::base(traffic::ZONE));
    file.monitor("http", "http")
        .interval("400ms")
        .recheck("150ms")
        .timeout("2s")
        .fall(2)
        .rise(2)
        .cooldown("0ms");
    file.pool("db").monitor("http");
    for (region, server) in REGIONS.iter().zip(servers) {
        let id = format!("db-{}", region.id);
        file.endpoint(id, region.id).address(region.v4()).probe(server.address());
    }

    file.policy("one-writer");
    file.filter("failover").strings("order", ["fra", "iad", "sin"]).string("resume", "manual");
    file.name("db.shop.example.", "db").policy("one-writer").value("single_site", true);
    file.name("www.shop.example.", "db").policy("first-fra");
    file.finish()
}

/// Lets a node fail over without a quorum, which is not the default of 0.9.
fn with_explicit_failover(text: &str) -> String {
    with_failover(text).replacen("[dns]\n", "[dns]\nwhen_stale = \"failover\"\n", 1)
}

/// Forms a cluster with one member in each region. Only the member in sin fails over without a quorum.
fn form_cluster(setup: &Setup) -> Cluster {
    let mut cluster = Cluster::init(&["n1", "n2", "n3"], setup);
    for (node, region) in cluster.nodes.iter().zip(&REGIONS) {
        node.edit_config(|text| format!("site = {:?}\n{text}", region.id));
    }
    cluster.nodes[SIN].edit_config(with_explicit_failover);
    cluster.start();
    cluster
}

/// Adds an observer of the member in sin, and waits until it answers.
fn add_observer(cluster: &mut Cluster, name: &str, setup: &Setup) -> Node {
    let from = [cluster.nodes[SIN].raft()];
    let mut observer = cluster.add_observer(name, setup, &from, &setup.geoip_files);
    www().until(observer.dns(), steers_to(FRA));
    observer.restart_with(with_explicit_failover);
    www().until(observer.dns(), steers_to(FRA));
    observer
}

/// Restarts a member as another version, and returns its first answer for `www`.
fn restart_as(member: &mut Node, programs: &Programs) -> Response {
    assert_eq!(member.stop(), Some(0), "{}", member.log());
    member.program = programs.node();
    member.start();
    www().until(member.dns(), |answer| !answer.answers.is_empty())
}

/// Waits until the member and its observers answer `www` with iad. Asserts that `db` stays in fra on all of them
/// meanwhile.
fn wait_while_held(member: &Node, observers: &[Node]) {
    wait::until("each node to answer the automatic name with iad", || {
        let mut result = Ok(());
        for node in observers.iter().chain([member]) {
            let automatic = www().ask(node.dns());
            let held = db().ask(node.dns());
            assert_eq!(held.data(), [REGIONS[FRA].v4()], "{}: {}", node.name, node.log());
            if !steers_to(IAD)(&automatic) {
                result = Err(format!("{}: {automatic:?}", node.name));
            }
        }
        result
    });
}

#[test]
fn name_stays_held_across_versions() {
    let old = Setup { programs: old::release(RELEASED[8]), ..Setup::default() };
    let new = Setup::default();
    let servers = traffic::servers();
    let mut cluster = form_cluster(&old);
    cluster.apply(&traffic_file(&servers));
    let observers = [
        add_observer(&mut cluster, "old-edge", &old),
        add_observer(&mut cluster, "new-edge", &new),
    ];

    // The member of 0.9 sends a mark, which holds only `db`, also on the new observer.
    cluster.nodes[FRA].kill();
    cluster.nodes[IAD].kill();
    servers[FRA].answer_with(500);
    let member = &mut cluster.nodes[SIN];
    wait_while_held(member, &observers);

    // Each version starts from the mark that the other one has stored.
    for programs in [&new.programs, &old.programs] {
        let first_answer = restart_as(member, programs);
        assert_eq!(first_answer.data(), [REGIONS[IAD].v4()], "{}", member.log());
        wait_while_held(member, &observers);
    }
}
