//! Announces a lost quorum, and its return, to the webhooks of the whole cluster.
//!
//! Nothing can be committed without a quorum, so these messages bypass the outboxes. On each side of a partition, the
//! member with the lowest ID sends them.

use super::deliver::{RETRY_AFTER_MAX, RETRY_DELAYS};
use super::message::{Event, about_cluster};
use super::receiver::{Outcome, send};
use crate::context::Context;
use crate::context::text::{format_list, node_name};
use futures::future::join_all;
use gslb_state::webhooks::Webhook;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long the quorum must be missing, in ms. An election or a restart takes less.
const LOST_AFTER_MS: u64 = 15_000;
/// How long the return of the quorum is retried.
const RETRY_TIMEOUT: Duration = Duration::from_secs(600);

/// Watches the quorum until the node stops.
pub(crate) async fn watch(context: Arc<Context>) {
    let own = context.node_id();
    let is_lost = || {
        let uptime_ms = context.started.elapsed().as_millis() as u64;
        context.cluster.status().quorum_age_ms.unwrap_or(uptime_ms) > LOST_AFTER_MS
    };

    let reached = || {
        context.other_serving_members().into_iter().filter(|id| !context.heartbeats.is_silent(*id))
    };
    let is_sender = || is_lost() && reached().all(|id| id > own) && !context.was_removed();

    until(&is_sender).await;
    loop {
        let state = context.cluster.state();
        let side =
            Vec::from_iter([own].into_iter().chain(reached()).map(|id| node_name(&state, id)));
        drop(state);
        let side = format_list(&side, "and", "nodes");
        let text = format!(
            "No quorum on the side of {side}. Changes are refused without --emergency, and incidents are not announced."
        );
        let is_restored = || !is_lost();
        tokio::select! {
            () = announce(&context, Event::QuorumLost, text) => until(&is_restored).await,
            () = until(&is_restored) => {}
        }
        let restored = announce(
            &context,
            Event::QuorumRestored,
            format!("The quorum is back on the side of {side}."),
        );
        tokio::select! {
            _ = timeout(RETRY_TIMEOUT, restored) => until(&is_sender).await,
            () = until(&is_sender) => {}
        }
    }
}

async fn until(condition: &(impl Fn() -> bool + Sync)) {
    while !condition() {
        sleep(POLL_INTERVAL).await;
    }
}

async fn announce(context: &Context, event: Event, text: String) {
    let (now_ms, webhooks) = (gslb_clock::unix_ms(), Arc::clone(&context.cluster.state().webhooks));
    let (body, mut deliveries) =
        (about_cluster(&context.identity.cluster, event, &text, now_ms), Vec::new());
    for webhook in webhooks.values().filter(|webhook| webhook.app.is_none()) {
        let id = format!("msg_quorum_{}_{now_ms:x}_{}", context.node_id(), deliveries.len());
        deliveries.push(deliver(context, webhook, id, &body));
    }
    join_all(deliveries).await;
}

async fn deliver(context: &Context, webhook: &Webhook, id: String, body: &str) {
    let mut delay = RETRY_DELAYS.0;
    while let Outcome::Failed(_, demanded) = send(context, webhook, &id, body).await {
        sleep(delay.max(demanded.min(RETRY_AFTER_MAX))).await;
        delay = (delay * 2).min(RETRY_DELAYS.1);
    }
}
