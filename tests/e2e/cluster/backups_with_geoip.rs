//! Tests that a restored cluster steers by the rolled-out GeoIP files, or reports that it lacks them.

use crate::traffic::{self, REGIONS, steers_to};
use gslb_test_geoip::Database;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::{CommandOutput, list};
use gslb_tests::{tree, wait};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;

/// Returns a setup whose nodes have only the built-in GeoIP table, which has no location for the test clients.
fn setup() -> Setup {
    Setup { nodes: 1, geoip_files: Vec::new(), ..Setup::default() }
}

fn roll_out(cluster: &Cluster, files: &[&Path]) -> CommandOutput {
    let paths: Vec<&str> = files.iter().map(|file| file.to_str().unwrap()).collect();
    cluster.operator.attempt("geo rollout --wait --timeout 30s", &paths)
}

fn jakarta() -> Query {
    Query::new("near.shop.example.", "A").subnet("10.28.7.0/24")
}

/// Restores a backup into a new cluster and starts it. Returns the cluster and the output of the restore.
fn restore(backup: &[u8], names: &[&str]) -> (Cluster, String) {
    let mut cluster = Cluster::init(names, &setup());
    let (file, config) = (cluster.write("lab.gslb", backup), cluster.nodes[0].config());
    let arguments = [&file, "--config", config.to_str().unwrap()];
    let restored = cluster.operator.run("snapshot restore --reason test", &arguments);
    cluster.start();
    (cluster, restored.out)
}

fn geoip_ids(cluster: &Cluster) -> Vec<Value> {
    list(&cluster.operator.json("geo status")["nodes"])
        .iter()
        .map(|node| node["id"].clone())
        .collect()
}

fn warns_of_missing_files(cluster: &Cluster) -> bool {
    let status = cluster.operator.json("status");
    status["codes"].as_array().is_some_and(|codes| codes.contains(&json!("places_missing")))
}

#[test]
fn restore_includes_geoip_files_or_allows_repair() {
    let directory = tempfile::tempdir().unwrap();
    let lab = tree::data("place/lab/lab-city.mmdb");
    let other = Database::City.write_to(directory.path());
    let mut old = Cluster::form(&setup());
    old.apply(&traffic::file(&[]));
    assert_eq!(roll_out(&old, &[&other]).code, 0);
    let previous = geoip_ids(&old).remove(0);
    assert_eq!(roll_out(&old, &[&lab]).code, 0);
    let active = geoip_ids(&old).remove(0);
    let file = old.directory().join("lab.gslb");
    let saved = old.operator.run("snapshot save --json", &[file.to_str().unwrap()]).json();
    assert_eq!((&saved["format"], list(&saved["geoip_files"]).len()), (&json!(5), 2), "{saved}");
    let backup = fs::read(file).unwrap();
    scheduled_backups_have_the_same_files(&mut old, &saved);
    drop(old);

    let (new, output) = restore(&backup, &["m1", "m2"]);
    assert!(!output.contains("warning"), "{output}");
    for node in &new.nodes {
        assert_eq!(jakarta().until(node.dns(), |_| true).data(), [REGIONS[2].v4()]);
    }
    assert_eq!(geoip_ids(&new), [active.clone(), active]);
    new.operator.run("geo rollback --reason test --wait", &[]);
    assert_eq!(geoip_ids(&new), [previous.clone(), previous]);
    drop(new);

    // Derive a backup that lacks the GeoIP files. A backup in format 5 wraps a complete backup in an earlier format
    // without GeoIP files, so extract that inner backup.
    let length = u64::from_le_bytes(backup[8..16].try_into().unwrap()) as usize;
    let without_files = &backup[16..16 + length];
    a_rollout_repairs_the_cluster(without_files, &["m1", "m2"], &[&lab]);
    a_rollout_repairs_the_cluster(without_files, &["m1"], &[&other, &lab]);
}

fn scheduled_backups_have_the_same_files(cluster: &mut Cluster, saved: &Value) {
    cluster.nodes[0].restart_with(|text| text.to_owned() + "\n[backup]\nevery = \"1s\"\n");
    let dir = cluster.nodes[0].directory.join("backups");
    wait::until_true("a scheduled backup with the GeoIP files", || {
        fs::read_dir(&dir).into_iter().flatten().flatten().any(|entry| {
            let path = entry.path().display().to_string();
            let inspected = cluster.operator.attempt("snapshot inspect --json", &[&path]);
            inspected.code == 0 && inspected.json()["geoip_files"] == saved["geoip_files"]
        })
    });
}

fn a_rollout_repairs_the_cluster(backup: &[u8], names: &[&str], files: &[&Path]) {
    let (cluster, output) = restore(backup, names);
    assert!(output.contains("lacks these rolled-out GeoIP files: lab-city.mmdb"), "{output}");
    for node in &cluster.nodes {
        jakarta().until(node.dns(), |answer| !answer.answers.is_empty());
        assert!(
            node.log().contains("no reachable node has this"),
            "the node must log the missing file: {}",
            node.log()
        );
    }
    assert!(warns_of_missing_files(&cluster));
    assert_eq!(cluster.operator.attempt("status --check", &[]).code, 1);

    let repaired = roll_out(&cluster, files);
    assert_eq!(repaired.code, 0, "{repaired:?}");
    assert!(!warns_of_missing_files(&cluster));
    cluster.wait_for_answer(&[0, names.len() - 1], &jakarta(), steers_to(2));
    let repeated = roll_out(&cluster, files);
    assert!(repeated.code == 1 && repeated.err.contains("already"), "{repeated:?}");
}
