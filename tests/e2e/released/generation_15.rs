//! Checks the kinds of content that format generation 15 added, using the stored clusters of release 3329b84.

use super::generation_14::{Reopened, every_node_serves_the_stored_records};
use super::{NODES, assert_state_round_trips, column, finish_upgrade, start};
use gslb_backup::BackupFile;
use gslb_tests::client::Query;
use gslb_tests::endpoint::Endpoint;
use gslb_tests::operator::{find, list};
use serde_json::json;
use std::path::Path;

pub(super) fn check(cluster: &Reopened<'_>) {
    every_node_serves_the_stored_records(cluster);
    // Read these from the stored snapshot, because the weight expires and new probes change the health.
    assert_eq!(cluster.snapshot.weights.expiries().count(), 1);
    assert!(!cluster.snapshot.address_health.is_empty());
    let backup = BackupFile::open(&cluster.directory.join("saved.gslb")).unwrap();
    assert_eq!((backup.format, backup.missing_geoip_files().count()), (3, 0));
}

/// The content of a cluster that was stopped without a quorum.
pub(super) struct Outage {
    pub(super) snapshot: &'static str,
    pub(super) discarded: &'static str,
    /// The names with an overdue rollback, and their previous addresses.
    pub(super) rolled_back: &'static [(&'static str, &'static str)],
    /// The pools whose failover only n2 remembers.
    pub(super) failed_over: &'static [&'static str],
    pub(super) has_frozen_pool: bool,
}

pub(super) const OUTAGE: Outage = Outage {
    snapshot: "00000000000000001242-00000000000000000002-2.snp",
    discarded: "discarded-0.1236.gslb",
    rolled_back: &[("kept.shop.example.", "192.0.2.1")],
    failed_over: &[],
    has_frozen_pool: false,
};

/// Starts the cluster that was stopped without a quorum, which must catch up on everything that was due.
pub(super) fn check_outage(dir: &Path, outage: &Outage) {
    assert_state_round_trips(dir, outage.snapshot);
    BackupFile::open(&dir.join("n1/data/discarded").join(outage.discarded)).unwrap();
    let frozen = [24113, 24114].map(|port| Endpoint::start_at(([127, 0, 0, 40], port).into()));
    frozen.iter().for_each(|server| server.answer_with(403));
    let (nodes, operator) = start(dir, [NODES[0], NODES[1], NODES[3], ("w1", [127, 0, 0, 31])]);
    for node in &nodes[..3] {
        for (name, address) in outage.rolled_back {
            Query::new(name, "A").until(node.dns(), |answer| answer.data() == [*address]);
        }
    }
    operator.until("the emergency clear to be committed", "status", |status| {
        column(status, "emergency", "state") == ["dropped"; 2]
    });
    for pool in outage.failed_over {
        operator.wait_for("status --json", &format!("region lon of pool {pool} failed over"));
    }
    assert_eq!(
        operator.json("status")["old_meaning"],
        json!({ "partial_weight": ["balanced"], "connection_limits": ["ams"] })
    );
    finish_upgrade(&operator);
    let status = operator.json("status");
    assert_eq!(find(&status["regions"], "id", "sin")["weight"], 70);
    assert_eq!(find(&status["regions"], "id", "fra")["overridden"], json!(null));
    let held =
        list(&status["findings"]).iter().filter(|finding| finding["code"] == "transfer_held");
    assert_eq!(Vec::from_iter(held.map(|finding| &finding["severity"])), ["critical"; 2]);
    assert_eq!(
        column(&operator.json("cluster takeovers"), "takeovers", "reason"),
        ["INC-1", "INC-1: iad stays"]
    );
    operator.retry("audit verify", &[]);
    if outage.has_frozen_pool {
        operator.run("unfreeze frozen --reason test", &[]);
        let trail = operator.json("audit --consistency linearizable").to_string();
        assert_eq!(
            trail.matches("results of pool frozen").count(),
            1,
            "a node has ended the freeze"
        );
    }
}
