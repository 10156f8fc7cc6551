//! Checks the kinds of content that format generation 16 added, using the stored clusters of release 0266496.

use super::column;
use super::generation_14::{Reopened, every_node_serves_the_stored_records};
use super::generation_15::Outage;
use gslb_backup::BackupFile;

pub(super) const OUTAGE: Outage = Outage {
    snapshot: "00000000000000001244-00000000000000000003-2.snp",
    discarded: "discarded-0.1242.gslb",
    rolled_back: &[("kept.shop.example.", "192.0.2.1"), ("team.shop.example.", "198.51.100.62")],
    failed_over: &[],
    has_frozen_pool: false,
};

pub(super) fn check(cluster: &Reopened<'_>) {
    every_node_serves_the_stored_records(cluster);
    let Reopened { operator, snapshot, directory, .. } = cluster;
    for (line, list, field, wanted) in [
        ("app list", "apps", "app", &["adopted", "sent", "shop"][..]),
        ("notify list", "webhooks", "name", &["busy", "closed", "ops", "team"]),
        ("sso list", "providers", "name", &["ci", "corp"]),
    ] {
        assert_eq!(column(&operator.json(line), list, field), wanted, "{line}");
    }
    let file = directory.join("traffic/apps/shop.toml").display().to_string();
    let planned = operator.run("apply --app shop --dry-run --json -f", &[&file]).json();
    assert_eq!(planned["changes"], serde_json::json!([]));
    assert!(operator.run("weights", &[]).out.contains("canary.shop.example"));
    // Read these from the stored snapshot, because they expire or follow new probes.
    assert_eq!(snapshot.overrides.values().map(|top| top.all().count()).max(), Some(3));
    assert!(snapshot.health.agreed.get("slow-fra").unwrap().degraded.is_some());
    assert_eq!(snapshot.kept_addresses.len(), 1);
    assert_eq!(BackupFile::open(&directory.join("saved.gslb")).unwrap().format, 4);
}
