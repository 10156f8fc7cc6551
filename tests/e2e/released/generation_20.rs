//! Checks the kinds of content that format generation 20 added, using the stored clusters of release 340e122.

use super::generation_14::Reopened;
use super::generation_15::Outage;
use super::generation_19;
use gslb_state::format_weights;
use gslb_tests::client::Query;

pub(super) const OUTAGE: Outage = Outage {
    snapshot: "00000000000000001246-00000000000000000003-2.snp",
    discarded: "discarded-0.1245.gslb",
    rolled_back: &[
        ("kept.shop.example.", "192.0.2.1"),
        ("team.shop.example.", "198.51.100.62"),
        ("moving.shop.example.", "203.0.113.71"),
    ],
    ..generation_19::OUTAGE
};

pub(super) fn check(cluster: &Reopened<'_>) {
    generation_19::check_with_relearned(cluster, &["accepted", "cleared", "remembered"]);
    every_node_serves_the_stored_split_and_leader(cluster);

    let Reopened { operator, snapshot, .. } = cluster;
    let report = operator.json("drill report 4");
    assert_eq!(report["result"]["verdict"], "moved");
    assert_eq!(report["before"]["counted"]["answers"]["north"], 1_126);
    let report = operator.run("drill report 5", &[]).out;
    assert!(report.contains("from 57.1 % to 0.0 % (measured)"), "{report}");
    let geoip = operator.run("geo status", &[]).out;
    assert!(geoip.contains("second.mmdb") && !geoip.contains("first.mmdb"), "{geoip}");

    // Read these from the stored snapshot, because one of them expires.
    for (pool, weights) in [
        ("migrated", "north=0 south=100"),
        ("migrating", "north=95 south=5"),
        ("tried", "north=70 south=30"),
    ] {
        let split = snapshot.split_of(&pool.parse().unwrap()).unwrap();
        assert_eq!(format_weights(&split.weights), weights);
    }
    let cleared = ("cleared".parse().unwrap(), "east".parse().unwrap());
    assert_eq!(snapshot.accepted_errors(&cleared), 0);
}

fn every_node_serves_the_stored_split_and_leader(cluster: &Reopened<'_>) {
    for zone in ["shop.example", "uncapped.example"] {
        for (label, address) in [("migrated", "203.0.113.213"), ("handed", "203.0.113.212")] {
            let query = Query::new(&format!("{label}.{zone}."), "A");
            for node in cluster.nodes {
                query.until(node.dns(), |answer| answer.data() == [address]);
            }
        }
    }
}
