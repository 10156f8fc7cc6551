//! Checks the kinds of content that format generation 15 added, using the stored clusters of release 3329b84.

use super::generation_14::{Reopened, every_node_serves_the_stored_records};
use super::{NODES, assert_state_round_trips, column, finish_upgrade, start};
use gslb_backup::BackupFile;
use gslb_state::Generation;
use gslb_tests::client::Query;
use gslb_tests::operator::{find, list};
use serde_json::json;
use std::path::Path;

pub(super) fn check(cluster: &Reopened<'_>) {
    every_node_serves_the_stored_records(cluster);
    // Read these from the stored snapshot, because the weight expires and new probes change the health.
    assert_eq!(cluster.snapshot.weights.expiries().count(), 1);
    assert!(!cluster.snapshot.address_health.is_empty());
    assert!(cluster.snapshot.lowered_to(Generation::FOURTEENTH).is_err());
    let backup = BackupFile::open(&cluster.directory.join("saved.gslb")).unwrap();
    assert_eq!((backup.format, backup.missing_geoip_files().count()), (3, 0));
    // This node replays the whole log, which starts at generation 1.
    assert!(!cluster.directory.join("n3/data/upgraded-from").exists());
}

/// Starts the cluster that was stopped without a quorum, which must catch up on everything that was due.
pub(super) fn check_outage(dir: &Path) {
    assert_state_round_trips(dir, "00000000000000001242-00000000000000000002-2.snp");
    BackupFile::open(&dir.join("n1/data/discarded/discarded-0.1236.gslb")).unwrap();
    let (nodes, operator) = start(dir, [NODES[0], NODES[1], NODES[3], ("w1", [127, 0, 0, 31])]);
    for node in &nodes[..3] {
        Query::new("kept.shop.example.", "A")
            .until(node.dns(), |answer| answer.data() == ["192.0.2.1"]);
    }
    operator.until("the emergency clear to be committed", "status", |status| {
        column(status, "emergency", "state") == ["dropped"; 2]
    });
    finish_upgrade(&operator);
    let status = operator.json("status");
    assert_eq!(find(&status["regions"], "id", "sin")["weight"], 70);
    assert_eq!(find(&status["regions"], "id", "fra")["overridden"], json!(null));
    assert_eq!(
        status["old_meaning"],
        json!({ "partial_weight": ["balanced"], "connection_limits": ["ams"] })
    );
    let held =
        list(&status["findings"]).iter().filter(|finding| finding["code"] == "transfer_held");
    assert_eq!(Vec::from_iter(held.map(|finding| &finding["severity"])), ["critical"; 2]);
    assert_eq!(
        column(&operator.json("cluster takeovers"), "takeovers", "reason"),
        ["INC-1", "INC-1: iad stays"]
    );
    operator.retry("audit verify", &[]);
}
