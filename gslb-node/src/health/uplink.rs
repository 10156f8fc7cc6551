//! Tests the node's references continuously, and reports whether its Internet uplink works.

use crate::probe::ReferenceCheck;
use gslb_api::Uplink;
use gslb_consensus::raft::{Cluster, Origin};
use gslb_state::Command;
use gslb_state::sites::ReportUplink;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

const INTERVAL: Duration = Duration::from_secs(2);
/// Number of equal results in a row that change the verdict.
const THRESHOLD: u8 = 3;

/// Keeps `output` and the replicated state up to date. `references` is `None` if the node has none.
pub async fn watch_uplink(
    cluster: Cluster,
    references: Option<ReferenceCheck>,
    output: watch::Sender<Option<Uplink>>,
) {
    let node = cluster.status().node_id;
    // A node that restarts during an outage has never reached its references, but the outage continues.
    let was_down = cluster.state().uplinks.get(&node) == Some(&false);
    let mut is_up = if was_down && references.is_some() { Some(false) } else { None };
    let mut contrary_results = 0;

    loop {
        let pause = sleep(INTERVAL);
        if let Some(check) = &references {
            let result = check().await.or(is_up);
            contrary_results = if result == is_up { 0 } else { contrary_results + 1 };
            if contrary_results >= THRESHOLD || is_up.is_none() {
                is_up = result;
                contrary_results = 0;
            }
            let uplink = match is_up {
                Some(true) => Uplink::Up,
                Some(false) => Uplink::Down,
                None => Uplink::Unknown,
            };
            output.send_replace(Some(uplink));
        }

        if is_up == Some(false) {
            cluster.note_uplink_down();
        }
        report(&cluster, node, is_up).await;
        pause.await;
    }
}

/// Proposes a node's verdict if the replicated state has another one. The next round repeats a report that fails.
async fn report(cluster: &Cluster, node: u64, is_up: Option<bool>) {
    let state = cluster.state();
    if state.nodes.contains_key(&node) && state.uplinks.get(&node).copied() != is_up {
        let report = Command::ReportUplink(ReportUplink { node, is_up });
        let _ = cluster.propose_within(report, Origin::new(format!("node {node}")), INTERVAL).await;
    }
}
