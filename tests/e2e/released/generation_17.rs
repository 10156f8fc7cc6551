//! Checks the kinds of content that format generation 17 added, using the stored clusters of release 9eee5bf.

use super::generation_14::{Reopened, every_node_serves_the_stored_records};
use super::generation_15::Outage;
use super::{column, generation_16};

pub(super) const OUTAGE: Outage = Outage {
    snapshot: "00000000000000001245-00000000000000000002-2.snp",
    failed_over: &["manual"],
    has_frozen_pool: true,
    ..generation_16::OUTAGE
};

pub(super) fn check(cluster: &Reopened<'_>) {
    every_node_serves_the_stored_records(cluster);
    let Reopened { operator, snapshot, directory, .. } = cluster;
    for (line, list, field, wanted) in [
        ("app list", "apps", "app", &["adopted", "kept", "sent", "shop", "tools"][..]),
        ("notify list", "webhooks", "name", &["busy", "closed", "ops", "proxied", "team"]),
        ("sso list", "providers", "name", &["ci", "corp", "twin"]),
    ] {
        assert_eq!(column(&operator.json(line), list, field), wanted, "{line}");
    }
    let file = directory.join("traffic/apps/tools.toml").display().to_string();
    let planned = operator.run("apply --app tools --dry-run --json -f", &[&file]).json();
    assert_eq!(planned["changes"], serde_json::json!([]));
    for (line, wanted) in [
        ("overrides --all", "app tools in east (pool later)"),
        ("secondary list", "follows health"),
        ("undo --app kept --dry-run --json", "restored: the shift of pool kept-green"),
    ] {
        let output = operator.attempt(line, &[]);
        assert!(output.out.contains(wanted), "{line}: {output:?}");
    }
    // Read these from the stored snapshot, because they follow new probes.
    for pool in ["linked", "linked-inside"] {
        assert_eq!(snapshot.active_sites[pool].regions, ["west".parse().unwrap()].into());
    }
    assert!(!snapshot.failover_answers.is_empty());
}
