//! Node faults: killed, frozen, drained, restarted, and started with missing or foreign data.

use crate::scene::{NODES, Scene};
use gslb_tests::wait;
use std::path::{Path, PathBuf};

/// Exit code of a node that refuses to start because its data cannot be trusted.
const EXIT_STORAGE: i32 = 3;

pub(crate) fn leader_killed(scene: &mut Scene<'_>) {
    let (leader, (other, _)) = scene.roles();
    let name = scene.name(leader);
    scene.kill(leader);
    scene.wait_for_changes();
    let unreachable = format!("node {name} has been unreachable");
    scene.expect_warning(other, &[&unreachable, "is not running", "If one more fails", "Start it"]);
    scene.start(leader);
}

/// Kills two of the three nodes. The remaining node must keep answering queries.
pub(crate) fn quorum_lost(scene: &mut Scene<'_>) {
    let (leader, (survivor, other)) = scene.roles();
    scene.kill(leader);
    scene.kill(other);
    let warning = format!("2 of 3 voters; {} reaches 1", scene.name(survivor));
    scene.expect_warning(
        survivor,
        &["changes are refused", &warning, "--emergency", "gslbctl cluster take-over"],
    );
    scene.start(other);
    scene.mark_majority();
    scene.wait_for_changes();
    scene.start(leader);
}

/// Freezes the leader with SIGSTOP, so that its connections stay open.
pub(crate) fn leader_frozen(scene: &mut Scene<'_>) {
    let (leader, (other, _)) = scene.roles();
    let name = scene.name(leader);
    scene.set_live(leader, false);
    scene.cluster.nodes[leader].process().signal("STOP");
    scene.wait_for_changes();
    scene.expect_warning(
        other,
        &[&format!("node {name} has been unreachable"), "down or hangs", "Check the machine"],
    );
    scene.cluster.nodes[leader].process().signal("CONT");
    scene.set_live(leader, true);
}

pub(crate) fn node_drained(scene: &mut Scene<'_>) {
    let (leader, (other, _)) = scene.roles();
    let name = scene.name(leader);
    let drain = format!("node drain {name} --reason kernel");
    scene.operator(other).run(&drain, &[]);
    wait::until_true("another node to become leader", || scene.leader() != leader);
    scene.expect_warning(leader, &[&format!("node {name} is drained"), "--clear"]);
    scene.operator(other).run(&format!("node drain {name} --clear"), &[]);
}

pub(crate) fn rolling_restart(scene: &mut Scene<'_>) {
    for node in 0..NODES {
        scene.stop(node);
        scene.start(node);
        scene.wait_for_changes();
    }
}

/// Restarts a node with an empty data directory. The node runs, but the cluster no longer accepts it as the same
/// member.
pub(crate) fn data_gone(scene: &mut Scene<'_>) {
    // Do not pick the founding node, which could start a cluster of its own. The end-to-end tests cover that.
    let (node, other) = match scene.followers() {
        (0, second) => (second, 0),
        others => others,
    };
    let name = scene.name(node);
    let saved = SavedData::take(scene, node);
    scene.cluster.nodes[node].start();
    scene.expect_warning(
        other,
        &[&format!("node {name} has the wrong data directory"), "Put the right directory back"],
    );
    scene.expect_warning(other, &["of 3 voters", &format!("stopped: {name}")]);
    saved.restore(scene, node);
}

/// Restarts a node with a copy of another node's data.
pub(crate) fn data_foreign(scene: &mut Scene<'_>) {
    let (node, other) = scene.followers();
    let theirs = data(scene, other);
    let copy = |data: &Path| {
        for file in files(&theirs) {
            let to = data.join(file.file_name().expect("a file has a name"));
            if file.is_file() {
                std::fs::copy(file, to).expect("a file of a running node can be copied");
            }
        }
    };
    let name = scene.name(node);
    let saved = SavedData::take(scene, node);
    copy(&data(scene, node));
    scene.cluster.nodes[node].start();
    let code = scene.cluster.nodes[node].process().wait().code();
    let log = scene.cluster.nodes[node].log();
    assert!(code == Some(EXIT_STORAGE) && log.contains("not this node's"), "{code:?}\n{log}");
    scene.expect_warning(
        other,
        &[&format!("node {name} has been unreachable"), "exit code 3", "data verify"],
    );
    saved.restore(scene, node);
}

/// A temporary directory that holds a node's data during a fault. The data directory is a mount point, so its files are
/// moved individually.
struct SavedData(PathBuf);

impl SavedData {
    fn take(scene: &mut Scene<'_>, node: usize) -> Self {
        let saved = scene.cluster.nodes[node].directory.join("aside");
        scene.kill(node);
        std::fs::create_dir(&saved).expect("the directory can be created");
        move_contents(&data(scene, node), &saved);
        Self(saved)
    }

    /// Kills the node again, restores its original data, and starts it.
    fn restore(self, scene: &mut Scene<'_>, node: usize) {
        let data = data(scene, node);
        scene.kill(node);
        files(&data).iter().for_each(|file| remove(file));
        move_contents(&self.0, &data);
        std::fs::remove_dir(&self.0).expect("the directory is empty");
        scene.start(node);
    }
}

fn data(scene: &Scene<'_>, node: usize) -> PathBuf {
    scene.cluster.nodes[node].directory.join("data")
}

fn files(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).expect("the directory can be read");
    entries.map(|entry| entry.expect("the directory entry can be read").path()).collect()
}

fn remove(path: &Path) {
    let done =
        if path.is_dir() { std::fs::remove_dir_all(path) } else { std::fs::remove_file(path) };
    done.expect("the data of a stopped node can be removed");
}

/// Moves the contents of a directory to another directory, which may be on a different file system.
fn move_contents(from: &Path, to: &Path) {
    for file in files(from) {
        let status = std::process::Command::new("mv").arg(&file).arg(to).status();
        assert!(status.is_ok_and(|status| status.success()), "mv {}", file.display());
    }
}
