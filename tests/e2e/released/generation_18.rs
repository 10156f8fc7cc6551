//! Checks the kinds of content that format generation 18 added, using the stored clusters of release 0f349b6.

use super::generation_14::{Reopened, every_node_serves_the_stored_records};
use super::generation_15::Outage;
use super::{DNS_PORT, column, generation_17};
use gslb_tests::node::Node;
use gslb_tests::{loopback, wait};
use std::net::TcpStream;
use std::path::Path;

pub(super) const OUTAGE: Outage = Outage {
    snapshot: "00000000000000001244-00000000000000000003-2.snp",
    failed_over: &["manual", "single"],
    ..generation_17::OUTAGE
};

pub(super) fn check(cluster: &Reopened<'_>) {
    check_with_apps(cluster, &["adopted", "kept", "legacy", "sent", "shop", "tools"]);
}

pub(super) fn check_with_apps(cluster: &Reopened<'_>, apps: &[&str]) {
    every_node_serves_the_stored_records(cluster);
    let Reopened { operator, snapshot, directory, .. } = cluster;
    assert_eq!(column(&operator.json("app list"), "apps", "app"), apps);
    let undo = operator.attempt("undo --app legacy --dry-run --json", &[]);
    assert!(undo.out.contains("legacy.shop.example"), "{undo:?}");
    // Read these from the stored snapshot, because they expire or follow new probes.
    let [east, west] = ["east", "west"].map(|id| id.parse().unwrap());
    for label in ["db", "ledger", "orders", "chosen"] {
        let name: gslb_model::DnsName = format!("{label}.shop.example").parse().unwrap();
        let name = &snapshot.config.names[&name];
        assert_eq!(snapshot.active_regions_of(name), Some(vec![&west]), "{label}");
        assert_eq!(snapshot.awaits_failback(&name.pool, &east), label == "ledger", "{label}");
    }
    assert!(snapshot.error_share(&"shedding".parse().unwrap(), &east).is_some());
    assert!(snapshot.undone_moves.contains_key("undone"));
    assert!(snapshot.unprobed.contains_key("from-hall"));
    assert!(snapshot.degraded_addresses.contains_key("half-slow-east"));
    assert!((1..=3).all(|member| snapshot.continents.contains_key(&member)));
    assert_eq!(snapshot.retired_directories.len(), 1);
    retired_directory_stays_closed(&directory.join("retired"));
}

fn retired_directory_stays_closed(directory: &Path) {
    let mut node = Node::new("n2", directory.to_owned(), loopback::fresh(), DNS_PORT);
    node.write_config(&[]);
    node.start();
    wait::until_true("the API", || TcpStream::connect(node.plain()).is_ok());
    let (status, body) = node.get("/readyz");
    assert!(status.contains("503") && body.contains("has replaced this data directory"), "{body}");
    assert!(TcpStream::connect(node.dns()).is_err());
}
