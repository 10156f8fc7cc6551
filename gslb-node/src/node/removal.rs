//! Keeps a node from answering DNS queries with a state that is not the cluster's.
//!
//! A node that is removed while it runs keeps answering from its last state until it is stopped, because zones may
//! still list it as a name server. A node that reaches no other node may not detect its removal, and behaves like any
//! node that is cut off. A data directory that an admin has replaced counts as removed.

use gslb_consensus::raft::{Acceptance, Cluster};
use std::mem::replace;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::context::Context;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Sets `is_barred` while this node must not answer: it was removed before it started, or its state may not be
/// that of the cluster.
pub(super) async fn watch_removal(context: Arc<Context>, is_barred: watch::Sender<bool>) {
    let (cluster, mut was_member, mut is_logged) = (&context.cluster, false, false);
    let mut changes = cluster.status_changes();
    loop {
        // Contact with a quorum since startup means that this node was still a member, with current state.
        was_member |= cluster.status().quorum_age_ms.is_some();
        let is_removed = context.was_removed();
        let is_out = match cluster.acceptance() {
            Acceptance::Accepted => (is_removed && !was_member) || cluster.may_have_lost_volumes(),
            Acceptance::Retired => !was_member,
            Acceptance::Unconfirmed => cluster.may_have_lost_volumes(),
            Acceptance::Stranger => true,
        };
        is_barred.send_if_modified(|shown| replace(shown, is_out) != is_out);
        if is_removed && !is_logged {
            let dns = match was_member {
                true => "it answers DNS queries from its last state until it is stopped",
                false => "its state is outdated, so it does not answer DNS queries",
            };
            tracing::error!(
                "this node was removed from the cluster: {dns}. Stop it, and remove its addresses from the NS \
                 records and glue of the zones. To join again it needs empty directories"
            );
        }
        is_logged = is_removed;
        // A new cluster should answer as soon as the founder is accepted.
        if !is_out || matches!(timeout(POLL_INTERVAL, changes.changed()).await, Ok(Err(_))) {
            sleep(POLL_INTERVAL).await;
        }
    }
}

/// Runs a task that records this node's history. It waits while a readmission may still replace that history.
///
/// A new cluster therefore writes no audit files until it has a configuration or all its initial members. Until then,
/// its audit records are only in the replicated state.
pub(super) async fn once_accepted(cluster: Cluster, task: impl Future<Output = ()>) {
    while cluster.may_be_replaced() {
        sleep(POLL_INTERVAL / 10).await;
    }
    task.await;
}
