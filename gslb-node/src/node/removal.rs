//! Keeps a removed node from answering DNS queries after a restart, because its state is outdated.
//!
//! A node that is removed while it runs keeps answering from its last state until it is stopped, because zones may
//! still list it as a name server. A node that reaches no other node may not detect its removal, and behaves like any
//! node that is cut off.

use std::mem::replace;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

use crate::context::Context;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Sets `removed` as soon as it is known that this node was removed before it started.
pub(super) async fn watch_removal(context: Arc<Context>, removed: watch::Sender<bool>) {
    let (mut was_member, mut is_logged) = (false, false);
    loop {
        // Contact with a quorum since startup means that this node was still a member, with current state.
        was_member |= context.cluster.status().quorum_age_ms.is_some();
        let is_removed = context.was_removed();
        let is_out = is_removed && !was_member;
        removed.send_if_modified(|shown| replace(shown, is_out) != is_out);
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
        sleep(POLL_INTERVAL).await;
    }
}
