//! Reports to the cluster whether a node answers at the anycast addresses.

use super::announcer::Announcer;
use super::drain::ROUND;
use gslb_consensus::raft::{Cluster, Origin};
use gslb_state::anycast::{Condition, ReportAnnouncer};
use gslb_state::{Command, Generation, Reply};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// Timeout for committing a report. The report is then sent again.
const REPORT: Duration = Duration::from_secs(2);
/// Delay before the next report after a report was committed or failed.
const AGAIN: Duration = Duration::from_millis(200);
/// Delay before the next report after the cluster rejected one. An early retry would be rejected too.
const REFUSED: Duration = Duration::from_secs(10);

/// Reports every change of the node's anycast condition to the cluster. Runs until the node stops.
pub(super) async fn report(announcer: Announcer) {
    let (node, site, cluster) = announcer.who();
    let (mut own, mut states) = (announcer.watch_own(), cluster.watch());
    loop {
        own.mark_unchanged();
        let (site, condition) = (site.to_owned(), announcer.reported());
        let report = ReportAnnouncer { node, site, condition };
        let state = Arc::clone(&states.borrow_and_update());
        let may = state.generation >= Generation::THIRTEENTH && state.nodes.contains_key(&node);
        if may && report.is_news(&state) {
            send(cluster, report).await;
            continue;
        }
        tokio::select! {
            // Also poll, because a lost BGP session changes the condition without a notification.
            () = sleep(ROUND) => {}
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
    let again = match cluster.propose_within(report, origin, REPORT).await {
        Ok(Reply::Done { .. }) => AGAIN,
        Ok(Reply::Refused { message, .. }) => {
            tracing::warn!(message, "the result of the anycast check was refused");
            REFUSED
        }
        Err(error) => {
            tracing::debug!(%error, "cannot report the anycast check");
            AGAIN
        }
    };
    sleep(again).await;
}
