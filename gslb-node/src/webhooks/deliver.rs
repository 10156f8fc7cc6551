//! The leader's task that delivers the queued messages: in order for each webhook, and independently of the others.

use super::receiver::{Outcome, describe_status, send};
use crate::context::{Context, now_ms};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use gslb_state::webhooks::{Delivery, Message, NoteDelivery};
use gslb_state::{Command, State};
use reqwest::StatusCode;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// The first and the longest delay between two attempts.
pub(super) const RETRY_DELAYS: (Duration, Duration) =
    (Duration::from_secs(1), Duration::from_secs(300));
/// The longest delay that a receiver can demand.
pub(super) const RETRY_AFTER_MAX: Duration = Duration::from_secs(3_600);
/// The age at which a message is given up, in ms.
const MESSAGE_AGE_MAX_MS: u64 = 86_400_000;

/// Delivers messages while this node is the leader. Returns when the node stops.
pub(crate) async fn lead(context: &Context) {
    let (mut states, mut running, mut busy) =
        (context.cluster.watch(), FuturesUnordered::new(), BTreeSet::new());
    loop {
        let state = Arc::clone(&states.borrow_and_update());
        for name in state.outboxes.keys().filter(|name| next_message(&state, name).is_some()) {
            if busy.insert(name.clone()) {
                running.push(empty_outbox(context, name.clone()));
            }
        }
        tokio::select! {
            Some(name) = running.next() => drop(busy.remove(&name)),
            changed = states.changed() => if changed.is_err() { return },
        }
    }
}

fn next_message<'s>(state: &'s State, name: &str) -> Option<&'s Message> {
    state.outboxes.get(name).filter(|outbox| !outbox.is_gone)?.messages.front().map(AsRef::as_ref)
}

/// Delivers the messages of a webhook until none is left, and returns its name.
async fn empty_outbox(context: &Context, name: String) -> String {
    let mut delay = RETRY_DELAYS.0;
    loop {
        let state = context.cluster.state();
        let Some((webhook, message)) = state.webhooks.get(&name).zip(next_message(&state, &name))
        else {
            return name;
        };
        let (webhook, message) = (webhook.clone(), message.clone());
        let failure = state.outboxes.get(&name).and_then(|outbox| outbox.failure.clone());
        let is_expired = now_ms(&state) > message.at_ms + MESSAGE_AGE_MAX_MS;
        drop(state);
        let (delivery, pause) = match send(context, &webhook, &message.id, &message.body).await {
            Outcome::Accepted(_) => (Delivery::Accepted, None),
            Outcome::Refused(StatusCode::GONE) => (Delivery::Gone, None),
            Outcome::Refused(status) => (Delivery::Dropped(describe_status(status)), None),
            Outcome::Failed(reason, _) if is_expired => (Delivery::Dropped(reason), None),
            Outcome::Failed(reason, demanded) => {
                (Delivery::Failed(reason), Some(delay.max(demanded.min(RETRY_AFTER_MAX))))
            }
        };
        let is_replaced = |state: &Arc<State>| state.webhooks.get(&name) != Some(&webhook);
        // A repeated failure is not committed again, so that a dead receiver causes no writes.
        let is_news = delivery == Delivery::Accepted
            || (failure.map(Delivery::Failed).as_ref() != Some(&delivery)
                && !is_replaced(&context.cluster.state()));
        if is_news {
            if delivery != Delivery::Accepted {
                tracing::warn!(webhook = name, ?delivery, "cannot deliver a message");
            }
            let note = NoteDelivery { webhook: name.clone(), message: message.id, delivery };
            while !context.propose_automatic(Command::NoteDelivery(note.clone())).await
                && !is_replaced(&context.cluster.state())
            {
                sleep(RETRY_DELAYS.0).await;
            }
        }
        let Some(pause) = pause else {
            delay = RETRY_DELAYS.0;
            continue;
        };
        delay = (delay * 2).min(RETRY_DELAYS.1);
        let _ = timeout(pause, context.cluster.watch().wait_for(is_replaced)).await;
    }
}
