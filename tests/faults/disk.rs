//! Disk faults: a full, a slow and a failing disk.

use crate::scene::Scene;
use gslb_tests::hosts::Hosts;
use gslb_tests::injection::Injection;
use std::fs::remove_file;

/// Duration of each sync on a slow disk, in ms. It exceeds half of the heartbeat interval of every timer preset.
const SLOW_MS: u32 = 700;

/// The C library's text for the injected error.
const EIO: &str = "Input/output error";

pub(crate) fn full(scene: &mut Scene<'_>) {
    let (leader, (other, _)) = scene.roles();
    let name = scene.name(leader);
    let ballast = Hosts::fill_disk(&scene.cluster.nodes[leader].disk());
    scene.wait_for_changes();
    let warning = format!(
        "node {name}: the disk is full: Raft is stopped on this node; it still answers DNS queries"
    );
    scene.expect_warning(other, &[&warning, "Free up "]);
    scene.expect_warning(leader, &[&warning]);
    remove_file(ballast).expect("a file can be removed");
}

pub(crate) fn slow(scene: &mut Scene<'_>) {
    let (leader, (other, _)) = scene.roles();
    let name = scene.name(leader);
    let injection =
        inject(scene, leader, |process, log| Injection::slow_disk(process, SLOW_MS, log));
    scene.expect_warning(other, &[&format!("node {name}: its disk is slow"), "iostat"]);
    scene.wait_for_changes();
    drop(injection);
}

/// Injects I/O errors into the leader's disk operations.
pub(crate) fn failing(scene: &mut Scene<'_>) {
    let (leader, (other, _)) = scene.roles();
    let name = scene.name(leader);
    let injection = inject(scene, leader, Injection::failing_disk);
    let warning = format!("node {name} has stopped Raft, but still answers DNS queries");
    scene.expect_warning(other, &[&warning, EIO, "dmesg"]);
    scene.expect_warning(leader, &[&warning]);
    scene.wait_for_changes();
    drop(injection);
}

fn inject(
    scene: &mut Scene<'_>,
    node: usize,
    make: impl FnOnce(u32, &std::path::Path) -> Injection,
) -> Injection {
    let log = scene.cluster.directory().join("strace.txt");
    let _ = remove_file(&log);
    make(scene.cluster.nodes[node].process().id(), &log)
}
