//! Checks the kinds of content that format generation 14 added, using the stored cluster of release b4a7068.

use super::column;
use crate::updates::message::Key;
use gslb_state::{Generation, State};
use gslb_tests::client::Query;
use gslb_tests::node::Node;
use gslb_tests::operator::{Operator, find};
use serde_json::json;
use std::path::Path;

/// A cluster that runs the current binaries on the data that a released version stored.
pub(super) struct Reopened<'a> {
    pub(super) directory: &'a Path,
    pub(super) operator: &'a Operator,
    /// All nodes of the cluster: the three members first, then the observer.
    pub(super) nodes: &'a [Node],
    /// The state in the stored snapshot of node `n1`.
    pub(super) snapshot: &'a State,
}

pub(super) fn check(cluster: &Reopened<'_>) {
    every_node_serves_the_stored_records(cluster);
    zones_and_secondaries_are_listed(cluster.operator);
    tsig_keys_authorize_transfers_and_updates(cluster);
    latency_table_is_kept(cluster.operator);
    geoip_files_are_loaded(cluster.operator);
    old_meanings_are_listed(cluster.operator);
    only_a_new_backup_has_the_geoip_files(cluster);
    // Check the probe pauses and the shares of healthy servers behind load balancers. Read both from the stored
    // snapshot, because on running nodes the pauses expire and new probes change the shares.
    let paused = cluster.snapshot.probe_pauses.keys().map(ToString::to_string);
    assert_eq!(paused.collect::<Vec<_>>(), ["lab"]);
    assert!(!cluster.snapshot.server_shares.is_empty());
}

pub(super) fn every_node_serves_the_stored_records(cluster: &Reopened<'_>) {
    for node in cluster.nodes {
        for (name, rtype, data) in [
            // These dynamic records were created by a DNS update and by `record set`.
            ("_acme-challenge.shop.example.", "TXT", "by update"),
            ("mail.shop.example.", "MX", "mx2.elsewhere.example."),
            ("single.signed.example.", "A", "192.0.2.88"),
            // These records are in secondary zones whose primary is down. One zone is declared directly, one comes from
            // a catalog, and one was transferred over TLS.
            ("from.taken.example.", "TXT", "the store"),
            ("member.example.", "NS", "ns1.shop.example."),
            ("private.example.", "NS", "ns1.shop.example."),
            // This is the stored address to which an endpoint's alias resolved.
            ("aname.hosts.example.", "A", "192.0.2.86"),
        ] {
            Query::new(name, rtype)
                .until(node.dns(), |answer| answer.answers.iter().any(|rr| rr.contains(data)));
        }
    }
    let count = if cluster.snapshot.generation >= Generation::SIXTEENTH { 8 } else { 6 };
    assert_eq!(column(&cluster.operator.json("record list"), "records", "name").len(), count);
}

fn zones_and_secondaries_are_listed(operator: &Operator) {
    let secondaries = operator.json("secondary list");
    assert_eq!(column(&secondaries, "secondaries", "name"), ["bare", "second"]);
    let zones = operator.json("zone list");
    let zone = |name| find(&zones["zones"], "zone", name);
    assert_eq!(zone("member.example.")["primary"]["listed_by"], "catalog.example.");
    assert_eq!(zone("taken.example.")["serial"], 10);
}

fn tsig_keys_authorize_transfers_and_updates(cluster: &Reopened<'_>) {
    let names = column(&cluster.operator.json("key list"), "keys", "name");
    assert_eq!(names, ["acme.", "primary.", "reader.", "second."]);
    let key = |name: &str| {
        let file = cluster.directory.join(format!("others/{name}.key"));
        Key::parse(name, &std::fs::read_to_string(file).unwrap())
    };
    let server = cluster.nodes[0].dns();
    let records = key("second").transfer(server, "taken.example.");
    assert!(records.iter().any(|record| record.contains("the store")), "{records:?}");
    let add = "_acme-challenge.new 60 IN TXT upgraded";
    assert_eq!(key("acme").update(server, "shop.example.", &[add]), "NOERROR");
}

fn latency_table_is_kept(operator: &Operator) {
    let status = operator.json("latency status");
    assert_eq!(status["measured"]["reporting"], json!(["fra", "iad"]), "{status}");
    assert_eq!(find(&status["measured"]["detours"], "country", "GB")["fastest"], "iad");
    assert_eq!(status["rolled_back"]["reason"], "INC-5: iad reports nonsense");
}

fn old_meanings_are_listed(operator: &Operator) {
    let status = operator.json("status");
    let expected = json!({ "partial_weight": ["balanced", "web"], "connection_limits": ["ams"] });
    assert_eq!(status["old_meaning"], expected, "{status}");
    assert!(!status["warnings"].to_string().contains("old meaning"), "{status}");
    let text = operator.run("status --wide", &[]).out;
    assert!(text.contains("partial_weight keeps its old meaning in pools balanced, web"), "{text}");

    let plan = operator.retry("cluster finish-upgrade --leave-behind --plan --json", &[]).out;
    for change in ["new meaning in pools balanced, web", "new meaning in region ams"] {
        assert!(plan.contains(change), "{plan}");
    }
}

fn geoip_files_are_loaded(operator: &Operator) {
    let status = operator.until("every node to load the GeoIP files", "geo status", |status| {
        let labels = status["nodes"].as_array().into_iter().flatten();
        labels.filter(|node| node["label"].to_string().contains("second.mmdb")).count() == 4
    });
    let active = column(&status["active"], "files", "name");
    assert_eq!(active, ["lab-asn.mmdb", "lab-city.mmdb", "second.mmdb"]);
    assert_eq!(column(&status, "before", "name"), ["first.mmdb", "lab-asn.mmdb", "lab-city.mmdb"]);
}

fn only_a_new_backup_has_the_geoip_files(cluster: &Reopened<'_>) {
    let run = |command: &str, file: &str| {
        let file = cluster.directory.join(file);
        cluster.operator.run(command, &[file.to_str().unwrap()]).json()
    };
    let old = run("snapshot inspect --json", "saved.gslb");
    assert_eq!((&old["format"], &old["geoip_files"]), (&json!(2), &json!([])), "{old}");
    assert_ne!(old["missing_geoip_files"], json!([]), "{old}");
    let new = run("snapshot save --consistency linearizable --json", "upgraded.gslb");
    assert_eq!((&new["format"], &new["missing_geoip_files"]), (&json!(4), &json!([])), "{new}");
}
