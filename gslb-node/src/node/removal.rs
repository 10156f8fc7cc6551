//! A node that was removed from the cluster and is started again: what it has is old, so it answers no DNS queries.
//!
//! One that runs while it is removed goes on with what it has until it is stopped, for the zone may still name it.
//! One that reaches no other node may not know yet: it is like any that is cut off.

use std::mem::replace;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

use crate::context::Context;

const LOOK: Duration = Duration::from_millis(250);

/// Tells whether this node was removed before it was started, as soon as that is known.
pub(super) async fn follow(context: Arc<Context>, removed: watch::Sender<bool>) {
    let (mut was_member, mut is_told) = (false, false);
    loop {
        // Whoever has heard of a quorum since the start has what was agreed then.
        was_member |= context.cluster.status().quorum_age_ms.is_some();
        let is_removed = context.was_removed();
        let is_out = is_removed && !was_member;
        removed.send_if_modified(|shown| replace(shown, is_out) != is_out);
        if is_removed && !is_told {
            let dns = match was_member {
                true => "it answers DNS queries from its last state until it is stopped",
                false => "its state is outdated, so it does not answer DNS queries",
            };
            tracing::error!(
                "this node was removed from the cluster: {dns}. Stop it, and remove its addresses from the NS \
                 records and glue of the zones. To join again it needs empty folders"
            );
        }
        is_told = is_removed;
        sleep(LOOK).await;
    }
}
