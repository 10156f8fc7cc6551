//! Reports to the cluster whether a node answers at the anycast addresses.

use super::announcer::Announcer;
use super::drain::SAMPLE_INTERVAL;
use gslb_consensus::raft::{Cluster, Origin};
use gslb_state::anycast::{Condition, ReportAnnouncer};
use gslb_state::{Command, Reply};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// Timeout for committing a report. The report is then sent again.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay before the next report after a report was committed or failed.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// Delay before the next report after the cluster rejected one. An early retry would be rejected too.
const REJECTED_DELAY: Duration = Duration::from_secs(10);

/// Reports every change of the node's anycast condition to the cluster. Runs until the node stops.
pub(super) async fn report(announcer: Announcer) {
    let (node, site, cluster) = announcer.node_info();
    let (mut own, mut states) = (announcer.watch_health(), cluster.watch());
    loop {
        own.mark_unchanged();
        let (site, condition) = (site.to_owned(), announcer.reported_condition());
        let report = ReportAnnouncer { node, site, condition };
        let state = Arc::clone(&states.borrow_and_update());
        if state.nodes.contains_key(&node) && report.changes_state(&state) {
            send(cluster, report).await;
            continue;
        }
        tokio::select! {
            // Also poll, because a lost BGP session changes the condition without a notification.
            () = sleep(SAMPLE_INTERVAL) => {}
            changed = own.changed() => if changed.is_err() { return },
            changed = states.changed() => if changed.is_err() { return },
        }
    }
}

/// Removes this node's routes from the replicated state. Used when `node.toml` no longer has an `[anycast]` table.
pub async fn forget_routes(cluster: Cluster, node: u64) {
    let mut states = cluster.watch();
    loop {
        let is_known = states.borrow_and_update().anycast.announcers.contains_key(&node);
        if is_known {
            let (site, condition) = (String::new(), Condition::Gone);
            send(&cluster, ReportAnnouncer { node, site, condition }).await;
        } else if states.changed().await.is_err() {
            return;
        }
    }
}

async fn send(cluster: &Cluster, report: ReportAnnouncer) {
    let origin = Origin::new(format!("node {}", report.node));
    let report = Command::ReportAnnouncer(report);
    let delay = match cluster.propose_within(report, origin, REPORT_TIMEOUT).await {
        Ok(Reply::Done { .. }) => RETRY_DELAY,
        Ok(Reply::Refused { message, .. }) => {
            tracing::warn!(message, "the result of the anycast check was refused");
            REJECTED_DELAY
        }
        Err(error) => {
            tracing::debug!(%error, "cannot report the anycast check");
            RETRY_DELAY
        }
    };
    sleep(delay).await;
}
