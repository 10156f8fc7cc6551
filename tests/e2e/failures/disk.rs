//! Tests a node whose disk fills up step by step and is then freed.

use crate::failures::crashes::Load;
use crate::traffic;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::{find, list};
use gslb_tests::{programs, wait};
use serde_json::Value;
use std::fs::{File, remove_file};
use std::io::Write as _;
use std::process::Command;

/// Size of each node's disk, in MiB. The test nodes compact their log and give up leadership below 16 MiB of free
/// space, and stop Raft below 5 MiB.
pub(crate) const DISK_MIB: u32 = 32;

/// Returns the reason why this test cannot mount a file system, or `None` if it can.
pub(crate) fn mount_error() -> Option<String> {
    let probe = ["--mount", "mount", "-t", "tmpfs", "gslb", "/mnt"];
    match Command::new("unshare").args(probe).output() {
        Ok(output) if output.status.success() => None,
        Ok(output) => Some(String::from_utf8_lossy(&output.stderr).trim().to_owned()),
        Err(error) => Some(format!("unshare: {error}")),
    }
}

pub(crate) fn leave_free(cluster: &mut Cluster, node: usize, mib: u64) {
    let disk = cluster.nodes[node].disk();
    let mut ballast = File::options().create(true).append(true).open(disk.join("ballast")).unwrap();
    let block = vec![0_u8; 256 << 10];
    loop {
        let free = free_bytes(&disk);
        if free <= mib << 20 || ballast.write_all(&block).is_err() {
            return;
        }
    }
}

/// Returns the free bytes of a file system in another mount namespace, which `df` would not find.
fn free_bytes(disk: &std::path::Path) -> u64 {
    let output = Command::new("stat").args(["-f", "-c", "%a %S"]).arg(disk).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let numbers: Vec<u64> = text.split_whitespace().filter_map(|n| n.parse().ok()).collect();
    assert_eq!(numbers.len(), 2, "{output:?}");
    numbers[0] * numbers[1]
}

/// Waits until the named node's entry and the warnings in `status` satisfy `fits`.
fn wait_for_node(cluster: &Cluster, name: &str, fits: impl Fn(&Value, &[&str]) -> bool) {
    cluster.operator.until(&format!("{name} to be as expected"), "status", |status| {
        let warnings: Vec<&str> =
            list(&status["warnings"]).iter().filter_map(Value::as_str).collect();
        fits(find(&status["nodes"], "name", name), &warnings)
    });
}

fn warned(warnings: &[&str], name: &str, text: &str) -> bool {
    warnings.iter().any(|w| w.contains(&format!("node {name}: {text}")) && w.contains("Free up "))
}

#[test]
fn full_disk_degrades_in_steps_but_dns_continues() {
    if let Some(reason) = mount_error() {
        programs::lacking(&reason);
    }
    let mut cluster = Cluster::form(&Setup {
        disk_mib: Some(DISK_MIB),
        // Use long timers, so that a busy machine does not cause an election.
        timers: "global",
        ..Setup::default()
    });
    cluster.apply(&traffic::file(&[]));
    let leader = cluster.leader();
    let name = cluster.nodes[leader].name.clone();
    let load = Load::start(&[cluster.nodes[leader].dns()]);

    let [second, third] = [1, 2].map(|step| (leader + step) % 3);
    let file = cluster.directory().join("traffic.toml").display().to_string();

    // While all voters are low on space, the leader stays and refuses configurations.
    for node in [second, third, leader] {
        leave_free(&mut cluster, node, 13);
        let name = &cluster.nodes[node].name;
        wait_for_node(&cluster, name, |node, warnings| {
            node["report"]["space"]["level"] == "low" && warned(warnings, name, "disk space is low")
        });
    }
    let refused = cluster.operator.attempt("apply --json -f", &[&file]);
    assert_eq!(refused.code, 1, "{refused:?}");
    assert!(refused.err.contains("\"no_space\""), "{refused:?}");
    assert!(refused.err.contains(&format!("node {name}, the leader")), "{refused:?}");
    // Small changes are still accepted.
    cluster.operator.run("set-weight iad 7 --wait", &[]);
    assert_eq!(cluster.leader(), leader);

    remove_file(cluster.nodes[third].disk().join("ballast")).unwrap();
    wait::until_true("the voter with enough space to lead", || cluster.leader() == third);
    cluster.operator.run("apply --wait -f", &[&file]);
    remove_file(cluster.nodes[second].disk().join("ballast")).unwrap();

    leave_free(&mut cluster, leader, 0);
    wait_for_node(&cluster, &name, |node, warnings| {
        node["report"]["role"] == "stopped" && warned(warnings, &name, "the disk is full")
    });
    let (_, metrics) = cluster.nodes[leader].get("/metrics");
    assert!(metrics.contains("gslb_data_space_level 3.0"), "{metrics}");
    cluster.operator.run("set-weight iad 8", &[]);

    remove_file(cluster.nodes[leader].disk().join("ballast")).unwrap();
    wait_for_node(&cluster, &name, |node, warnings| {
        node["report"]["role"] == "follower" && !warnings.iter().any(|w| w.contains("the disk"))
    });
    crate::failures::crashes::wait_for_sync(&cluster);
    load.assert_all_answered(100);
}
