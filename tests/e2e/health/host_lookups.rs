//! Tests the lookups of host names against Unbound. Each node has its own resolver, as if it were on its own continent.

use crate::cluster::witness::add_witness;
use crate::dns::resolver::unbound;
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::process::Process;
use gslb_tests::traffic::ZONE;
use gslb_tests::{loopback, programs};
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;

/// Starts Unbound with `records` in `cloud.example`. It refuses all other queries, and all queries if there are no
/// records.
fn resolver(parent: &Path, address: SocketAddr, records: &[String]) -> Process {
    let mut server = "  module-config: \"iterator\"\n  local-zone: \".\" refuse\n".to_owned();
    if !records.is_empty() {
        server.push_str("  local-zone: \"cloud.example.\" static\n");
    }
    for record in records {
        let _ = writeln!(server, "  local-data: \"{record}\"");
    }
    let directory = parent.join(address.ip().to_string());
    std::fs::create_dir_all(&directory).unwrap();
    let process = unbound(&directory, address, &server, "");
    Query::new("other.example.", "A").until(address, |answer| answer.rcode == "REFUSED");
    process
}

/// Returns the records that one node gets: its own address for the CDN, and a load balancer whose 100 IPv4 addresses do
/// not fit into UDP.
fn records(node: usize, has_ipv6: bool) -> Vec<String> {
    let mut records = vec![
        "cdn.cloud.example. 1 CNAME edge.cloud.example.".to_owned(),
        format!("edge.cloud.example. 1 A 203.0.113.{}", node + 1),
        format!("edge.cloud.example. 1 A 10.0.0.{}", node + 1),
    ];
    records.extend((1..=100).map(|last| format!("lb.cloud.example. 1 A 198.51.100.{last}")));
    records.extend(has_ipv6.then(|| "lb.cloud.example. 1 AAAA 2001:db8::7".to_owned()));
    records
}

fn traffic() -> String {
    let mut file = TrafficFile::extending(ZONE);
    file.region("fra");
    file.pool("cdn");
    file.endpoint("cdn-fra", "fra").string("alias", "cdn.cloud.example");
    file.pool("lb");
    file.endpoint("lb-fra", "fra").string("alias", "lb.cloud.example");
    file.endpoint("fixed", "fra").address("192.0.2.1");
    file.name("shop.example", "cdn");
    // By default, the endpoint without IPv6 would deny all AAAA queries.
    file.policy("any-family").string("families", "separate");
    file.name("app.shop.example", "lb").policy("any-family");
    file.finish()
}

#[test]
fn nodes_combine_the_answers_of_different_resolvers() {
    programs::need(&["unbound"]);
    let mut cluster = Cluster::init(&["n1", "n2", "n3"], &Setup::default());
    let directory = cluster.directory().to_owned();
    let fresh = || SocketAddr::new(loopback::fresh(), 5300);
    let (refusing, own) = (fresh(), [fresh(), fresh(), fresh()]);
    let _refusing = resolver(&directory, refusing, &[]);
    let start = |node: usize, has_ipv6| resolver(&directory, own[node], &records(node, has_ipv6));
    let running = [0, 1, 2].map(|node| start(node, true));
    for (node, own) in cluster.nodes.iter().zip(own) {
        let line = format!("[dns]\nresolvers = [\"{refusing}\", \"{own}\"]\n");
        node.edit_config(|text| text.replacen("[dns]\n", &line, 1));
    }
    cluster.start();
    cluster.apply(&traffic());

    let (all, operator) = ([0, 1, 2], &cluster.operator);
    let union = ["203.0.113.1", "203.0.113.2", "203.0.113.3"].map(str::to_owned);
    let (v4, v6) = (Query::new("app.shop.example.", "A"), Query::new("app.shop.example.", "AAAA"));
    let has_balancer = |data: Vec<String>| data.iter().any(|it| it.starts_with("198.51.100."));
    let apex = Query::new("shop.example.", "A");
    cluster.wait_for_answer(&all, &apex, |answer| answer.data() == union);
    cluster.wait_for_answer(&all, &v4, |answer| has_balancer(answer.data()));
    cluster.wait_for_answer(&all, &v6, |answer| answer.data() == ["2001:db8::7"]);
    operator.wait_for(
        "status --wide",
        "the union of the nodes' public IPv4 addresses is used for cdn-fra",
    );

    // Without resolvers, each family keeps its addresses.
    drop(running);
    operator.wait_for("status --wide", "clients of lb-fra get its last IPv6 addresses");
    assert_eq!(v6.ask(cluster.nodes[0].dns()).data(), ["2001:db8::7"]);

    // NODATA on two nodes removes the IPv6 address, although the third node's last answer had it.
    let _running = [0, 1].map(|node| start(node, false));
    cluster.wait_for_answer(&all, &v6, |answer| answer.data().is_empty());
    cluster.wait_for_answer(&all, &v4, |answer| has_balancer(answer.data()));
    operator.wait_for("status --wide", "lb.cloud.example. no longer has AAAA records");
    operator.wait_for("status --wide", "node n3 cannot look up");
}

#[test]
fn last_live_member_follows_a_host_name_but_keeps_its_last_address() {
    programs::need(&["unbound"]);
    let mut cluster = Cluster::init(&["n1", "n2"], &Setup::default());
    let (directory, address) =
        (cluster.directory().to_owned(), SocketAddr::new(loopback::fresh(), 5300));
    let running = resolver(&directory, address, &records(0, true));
    for node in &cluster.nodes {
        node.edit_config(|text| {
            text.replacen("[dns]\n", &format!("[dns]\nresolvers = [\"{address}\"]\n"), 1)
        });
    }
    cluster.start();
    add_witness(&mut cluster);
    cluster.apply(&traffic());
    let (v4, v6) = (Query::new("app.shop.example.", "A"), Query::new("app.shop.example.", "AAAA"));
    cluster.wait_for_answer(&[0, 1], &v6, |answer| answer.data() == ["2001:db8::7"]);

    cluster.nodes[1].kill();
    drop(running);
    let _running =
        resolver(&directory, address, &["lb.cloud.example. 1 AAAA 2001:db8::8".to_owned()]);
    cluster.wait_for_answer(&[0], &v6, |answer| answer.data().contains(&"2001:db8::8".to_owned()));
    cluster.wait_for_answer(&[0], &v4, |answer| {
        answer.data().iter().any(|it| it.starts_with("198.51.100."))
    });
    cluster.operator.wait_for("status --wide", "the remaining nodes find no A records for lb.");
}
