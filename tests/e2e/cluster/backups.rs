//! Tests saving, inspecting and restoring backups, and verifying a data directory.

use crate::cli::startup_errors::{founder, gslb_node, run};
use crate::traffic;
use gslb_backup::BackupFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::{CommandOutput, find};
use gslb_tests::{programs, wait};
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::process::Command;

fn gslbctl(arguments: &[&str]) -> CommandOutput {
    CommandOutput::from_output(&Command::new(programs::gslbctl()).args(arguments).output().unwrap())
}

fn path_string(path: &Path) -> String {
    path.display().to_string()
}

/// Splits a revision such as `1.42` into its history number, which changes at a restore, and its log index.
fn revision(value: &Value) -> (u64, u64) {
    let (history, index) = value.as_str().unwrap().split_once('.').unwrap();
    (history.parse().unwrap(), index.parse().unwrap())
}

/// Adds and removes two nodes, and installs a key for issuing node certificates. A cluster restored from the backup
/// must inherit neither: it must number its nodes from 1 again and use its own issuing key.
fn add_and_remove_nodes(cluster: &Cluster) {
    for (name, port) in [("gone-2", 1), ("gone-3", 2)] {
        let [out, raft, api] = [
            path_string(&cluster.directory().join(name)),
            format!("127.0.0.1:{port}"),
            format!("127.0.0.2:{port}"),
        ];
        let addresses = ["--raft", &raft, "--api", &api, "--out", &out];
        cluster.operator.run(&format!("node add {name}"), &addresses);
        cluster.operator.run(&format!("node remove {name}"), &[]);
    }
    cluster.operator.run("cluster issuer", &[]);
}

fn restore_continues_old_cluster_in_new_history(
    cluster: &mut Cluster,
    file: &Path,
    saved: (u64, u64),
) {
    let config = path_string(&cluster.nodes[0].config());
    let running = gslb_node(&["data", "verify", "--config", &config]);
    assert_eq!(running.code, 1, "{running:?}");
    assert!(running.out.contains("unchecked  log.redb: in use by a running node"), "{running:?}");
    let audit_args = ["--reason", "lost the majority", "--by", "ann"];
    let restore =
        ["snapshot", "restore", &path_string(file), "--config", &config].map(str::to_owned);
    let restore: Vec<&str> = restore.iter().map(String::as_str).chain(audit_args).collect();
    let locked = gslbctl(&[&restore[..], &["--confirm", "lab"]].concat());
    assert_eq!(locked.code, 1, "{locked:?}");
    assert_eq!(cluster.nodes[0].stop(), Some(0));
    for refused in [gslbctl(&restore), gslbctl(&[&restore[..], &["--confirm", "prod"]].concat())] {
        assert_eq!(refused.code, 2, "{refused:?}");
        assert!(refused.err.contains("--confirm lab"), "{refused:?}");
    }
    let done = gslbctl(&[&restore[..], &["--confirm", "lab", "--json"]].concat());
    assert_eq!(done.code, 0, "{done:?}");
    assert_eq!(revision(&done.json()["revision"]).0, saved.0 + 1, "{done:?}");
    let verified = gslb_node(&["data", "verify", "--config", &config, "--json"]);
    assert_eq!(verified.code, 0, "{verified:?}");

    cluster.nodes[0].start();
    let has_leader = |status: &Value| !status["leader"].is_null();
    let status =
        cluster.operator.until("the node to lead in the new history", "status", has_leader);
    assert!(revision(&status["revision"]) > saved, "{status}");
    assert_eq!(find(&status["regions"], "id", "iad")["weight"], 7, "{status}");
    let www = Query::new("www.shop.example.", "A");
    cluster.wait_for_answer(&[0], &www, |answer| answer.answers.len() == 1);
    audit_trail_records_restore(cluster);
    cluster.operator.run("set-weight iad 8 --wait", &[]);
}

fn audit_trail_records_restore(cluster: &Cluster) {
    let trail = cluster.operator.run("audit --json", &[]).json();
    let entries = trail["entries"].as_array().unwrap();
    let is_first = |entry: &&Value| revision(&entry["revision"]).0 == 1;
    let first = entries.iter().find(is_first).unwrap();
    for (field, prefix) in [
        ("actor", "ann"),
        ("reason", "lost the majority"),
        ("change", "snapshot restore of revision 0."),
        ("before", "history 0, a log up to 0."),
        ("after", "history 1, revision 1."),
    ] {
        assert!(first[field].as_str().unwrap().starts_with(prefix), "{field}: {first}");
    }
    let verified = cluster.operator.run("audit verify --json", &[]).json();
    assert_eq!(verified[0]["broken"], Value::Null, "{verified}");
}

fn restore_starts_new_cluster(cluster: &Cluster, file: &Path) {
    let dir = tempfile::tempdir().unwrap();
    let mut node = founder(dir.path());
    let config = path_string(&node.config());
    let restore = ["snapshot", "restore", &path_string(file), "--config", &config];
    let without_reason = gslbctl(&restore);
    assert_eq!(
        (without_reason.code, without_reason.err.contains("--reason")),
        (2, true),
        "{without_reason:?}"
    );
    let restore = [&restore[..], &["--reason", "new machines"]].concat();
    let sealed = gslbctl(&restore);
    assert_eq!((sealed.code, sealed.err.contains("--cluster-key")), (2, true), "{sealed:?}");
    let mut lost = founder(&dir.path().join("lost"));
    let config_of_lost = path_string(&lost.config());
    let without: Vec<&str> =
        restore.iter().map(|word| if *word == config { &*config_of_lost } else { word }).collect();
    let done = gslbctl(&[&without[..], &["--without-secrets"]].concat());
    assert_eq!((done.code, done.out.contains("headers: inner")), (0, true), "{done:?}");
    assert!(done.out.contains("they get SERVFAIL: shop.example"), "{done:?}");
    lost.start();
    let context = path_string(&dir.path().join("lost/cluster/ctl.toml"));
    let status = || gslbctl(&["--context", &context, "status"]);
    wait::until_matches("status to start with the impact on clients", status, |status| {
        let expected =
            "shop.example gets SERVFAIL from every node: the DNSSEC key cannot be decrypted.";
        status.out.starts_with(expected)
    });
    let key = path_string(&cluster.nodes[0].directory.join("cluster.key"));
    let done = gslbctl(&[&restore[..], &["--cluster-key", &key]].concat());
    assert_eq!(done.code, 0, "the restore with the cluster key must succeed: {done:?}");
    assert!(done.out.contains("then add others with gslbctl node add"), "{done:?}");
    node.start();
    let www = Query::new("www.shop.example.", "A");
    www.until(node.dns(), |answer| answer.data() == www.ask(cluster.nodes[0].dns()).data());
}

/// Checks that, after the loss of all machines, three new founders start from the backup and can admit further nodes.
fn restore_starts_new_cluster_of_three(old: &Cluster, file: &Path) {
    let mut new = Cluster::init(&["m1", "m2", "m3"], &Setup::default());
    let config = path_string(&new.nodes[0].config());
    let key = path_string(&old.nodes[0].directory.join("cluster.key"));
    let restore =
        ["snapshot", "restore", &path_string(file), "--config", &config, "--cluster-key", &key];
    // Restore twice, as after a mistake. This is allowed because no node has started yet.
    for _ in 0..2 {
        let done = gslbctl(&[&restore[..], &["--reason", "new machines"]].concat());
        assert_eq!(done.code, 0, "{done:?}");
        let expected = "then the others (m2, m3): they join by themselves if";
        assert!(done.out.contains(expected), "{done:?}");
    }
    let second = path_string(&new.nodes[1].config());
    let elsewhere =
        ["snapshot", "restore", &path_string(file), "--config", &second, "--cluster-key", &key];
    let refused = gslbctl(&[&elsewhere[..], &["--reason", "new machines"]].concat());
    assert_eq!(refused.code, 2, "{refused:?}");
    assert!(refused.err.contains("restore on its first node"), "{refused:?}");
    new.start();
    let www = Query::new("www.shop.example.", "A");
    new.wait_for_answer(&[0, 1, 2], &www, |answer| answer.answers.len() == 1);
    new.invite("m4");
    new.wait_for_voters();
}

fn damaged_data_directory_is_reported_and_refused(cluster: &mut Cluster) {
    assert_eq!(cluster.nodes[0].stop(), Some(0));
    let data = cluster.nodes[0].directory.join("data");
    let log = data.join("log.redb");
    let mut bytes = fs::read(&log).unwrap();
    bytes[64..320].fill(0);
    fs::write(&log, bytes).unwrap();
    let damaged = gslb_node(&["data", "verify", &path_string(&data)]);
    assert_eq!(damaged.code, 3, "{damaged:?}");
    assert!(damaged.out.contains("DAMAGED    log.redb: "), "{damaged:?}");
    let refused = run(&cluster.nodes[0].config());
    assert_eq!(refused.code, 3, "{refused:?}");
    assert!(refused.err.contains("log.redb"), "{refused:?}");
}

#[test]
fn member_without_a_backup_section_saves_its_first_configuration() {
    let cluster = traffic::cluster(1);
    let dir = cluster.nodes[0].directory.join("data/backups");
    wait::until_true("a backup with the zone", || {
        fs::read_dir(&dir).into_iter().flatten().flatten().any(|entry| {
            BackupFile::open(&entry.path()).is_ok_and(|file| file.backup.state.config_index > 0)
        })
    });
    let (_, metrics) = cluster.nodes[0].get("/metrics");
    assert!(metrics.contains("gslb_backup_failed 0.0"), "{metrics}");
}

#[test]
fn scheduled_backups_keep_the_newest() {
    let mut cluster = traffic::cluster(1);
    let plan = "\n[backup]\ndir = \"backups\"\nevery = \"1s\"\nkeep = 2\n";
    cluster.nodes[0].restart_with(|text| text.to_owned() + plan);
    let dir = cluster.nodes[0].directory.join("backups");
    let list_backups = || -> Vec<String> {
        let entries = fs::read_dir(&dir).into_iter().flatten().flatten();
        let mut names: Vec<String> = entries.map(|entry| path_string(&entry.path())).collect();
        names.sort();
        names
    };
    let mut seen = Vec::new();
    for weight in 1..=3 {
        cluster.operator.retry(&format!("set-weight iad {weight}"), &[]);
        let newest = wait::until("a backup of the change", || {
            let newest = list_backups().into_iter().rfind(|name| name.ends_with(".gslb"));
            newest.filter(|name| !seen.contains(name)).ok_or("none yet")
        });
        seen.push(newest);
    }
    let output = gslbctl(&["snapshot", "inspect", seen.last().unwrap()]);
    assert_eq!(output.code, 0, "{output:?}");
    wait::until_matches("older backups to be deleted", list_backups, |backups| backups.len() == 2);
    backups_are_listed_and_fetched(&dir, seen.last().unwrap());
    let (_, metrics) = cluster.nodes[0].get("/metrics");
    assert!(metrics.contains("gslb_backup_failed 0.0"), "{metrics}");
}

/// Fetches a backup as `kubectl exec` does, through standard output.
fn backups_are_listed_and_fetched(dir: &Path, newest: &str) {
    let (other, bytes) = (dir.join("notes.txt"), fs::read(newest).unwrap());
    fs::write(&other, &bytes[1..]).unwrap();
    let listed = gslbctl(&["snapshot", "list", &path_string(dir), "--json"]).json();
    assert_eq!(find(&listed["backups"], "file", newest)["bytes"], bytes.len(), "{listed}");
    let text = gslbctl(&["snapshot", "list", &path_string(dir)]).out;
    assert!(text.contains(newest) && !text.contains("notes.txt"), "{text}");
    let fetched =
        Command::new(programs::gslbctl()).args(["snapshot", "cat", newest]).output().unwrap();
    assert!(fetched.status.success() && fetched.stdout == bytes, "{fetched:?}");
    let refused = gslbctl(&["snapshot", "cat", &path_string(&other)]);
    assert_eq!((refused.code, refused.out.as_str()), (1, ""), "{refused:?}");
}

mod smoke {
    use super::*;

    #[test]
    fn backup_is_saved_inspected_and_restored() {
        let mut cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
        cluster.apply(&traffic::file(&[]));
        // Add an otherwise unused monitor that has a secret header.
        let monitor = "[[monitors]]\nid = \"inner\"\nkind = \"http\"\n";
        let headers = "headers = [\"authorization: Bearer s3cr3t-w0rd\"]\n";
        cluster.apply(&format!("{}\n{monitor}{headers}", traffic::file(&[])));
        cluster.operator.run("dnssec enable shop.example --wait --reason", &["CHG-1"]);
        cluster.operator.run("set-weight iad 7 --wait", &[]);
        add_and_remove_nodes(&cluster);
        let file = cluster.directory().join("lab.gslb");
        let saved = cluster
            .operator
            .run("snapshot save --consistency linearizable --json", &[&path_string(&file)])
            .json();
        let output = gslbctl(&["snapshot", "inspect", &path_string(&file)]);
        assert_eq!(output.code, 0, "{output:?}");
        for part in [saved["sha256"].as_str().unwrap(), "1 weights", "3", "intact"] {
            assert!(output.out.contains(part), "{part}: {}", output.out);
        }
        // The backup contains no keys or secrets in plain text.
        let bytes = fs::read(&file).unwrap();
        for secret in ["PRIVATE KEY", "BEGIN", "s3cr3t-w0rd"] {
            assert!(!bytes.windows(secret.len()).any(|w| w == secret.as_bytes()), "{secret}");
        }
        let mut corrupt = bytes.clone();
        corrupt[bytes.len() / 2] ^= 1;
        let refused = gslbctl(&["snapshot", "inspect", &cluster.write("bad.gslb", corrupt)]);
        assert_eq!((refused.code, refused.err.contains("damaged")), (1, true), "{refused:?}");

        restore_continues_old_cluster_in_new_history(
            &mut cluster,
            &file,
            revision(&saved["revision"]),
        );
        restore_starts_new_cluster(&cluster, &file);
        restore_starts_new_cluster_of_three(&cluster, &file);
        damaged_data_directory_is_reported_and_refused(&mut cluster);
    }
}
