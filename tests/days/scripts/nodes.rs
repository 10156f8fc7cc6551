//! Work on the nodes, and trouble with them, that no client should notice.

use crate::clients::Duty;
use crate::lab::{FRA, IAD, Lab, SITES};
use gslb_tests::hosts::Hosts;
use gslb_tests::operator::list;
use gslb_tests::wait;
use std::time::{Duration, Instant};

/// Long enough for new probes to decide every verdict again.
const AFTERMATH: Duration = Duration::from_secs(10);

/// Restores the cluster on one node, as the runbook for a lost quorum describes.
pub(crate) fn restore(lab: &mut Lab) {
    // A state that the restore forgot would look right while all clients have their first choice.
    lab.stop_servers("fra");
    let backup = lab.cluster.directory().join("latest.gslb").display().to_string();
    lab.run(&format!("snapshot save {backup}"));

    for node in 0..SITES.len() {
        lab.clients.set_duty(node, Duty::Off);
        lab.cluster.nodes[node].kill();
    }
    let config = lab.cluster.nodes[IAD].config().display().to_string();
    lab.run(&format!("snapshot restore {backup} --config {config} --reason INC-45 --confirm lab"));
    lab.start_node(IAD);
    lab.clients.watch(AFTERMATH);
}

pub(crate) fn restart(lab: &mut Lab) {
    lab.stop_servers("fra");
    for node in 0..SITES.len() {
        lab.stop_node(node);
        lab.start_node(node);
        lab.cluster.operator.until("all nodes to follow one leader", "status", |status| {
            let nodes = list(&status["nodes"]);
            !status["leader"].is_null()
                && nodes.iter().all(|node| {
                    node["heard"] == true && node["report"]["leader"] == status["leader"]
                })
        });
    }
    lab.clients.watch(AFTERMATH);
}

/// Fills the disk of one node for a minute. Halfway through, the servers of its site fail.
pub(crate) fn fill_disk(lab: &mut Lab) {
    let ballast = Hosts::fill_disk(&lab.cluster.nodes[FRA].disk());
    let end = Instant::now() + Duration::from_secs(60);
    lab.cluster.operator.wait_for("status --wide", "the disk is full");
    lab.clients.watch(Duration::from_secs(30));
    lab.stop_servers("fra");
    lab.clients.watch(end.saturating_duration_since(Instant::now()));

    std::fs::remove_file(ballast).unwrap();
    wait::until_true("the node to store updates again", || {
        !lab.scrape().is_set("gslb_raft_halted")
    });
    lab.start_servers();
}
