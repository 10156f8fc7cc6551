//! The undelivered messages of one webhook, and the leader's commands that add and remove them.

use super::OpenIncident;
use crate::command::change::{Change, Sender};
use crate::formats::optional;
use crate::{Generation, Reply, Revision, State};
use gslb_model::Feature;
use gslb_model::limits::{WEBHOOK_MESSAGES_MAX, WEBHOOK_QUEUE_MAX};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

/// The capacity of an outbox before [`Feature::SharedOutboxes`], and after its receiver has answered 410 Gone.
const SMALL_CAPACITY: usize = 50;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outbox {
    /// The revision up to which `open` and the messages reflect the incidents.
    pub seen: Revision,
    pub open: Vec<OpenIncident>,
    /// The undelivered messages, oldest first.
    pub messages: VecDeque<Arc<Message>>,
    /// The reason why the last attempt failed. `None` after a success.
    pub failure: Option<String>,
    /// Whether the receiver has answered 410 Gone. It then gets no more requests.
    pub is_gone: bool,
    /// The number of messages that were dropped since the last success.
    pub dropped: u64,
    /// The reminders of expiries that the last such message covered.
    #[serde(with = "optional")]
    pub expiries: BTreeSet<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// The value of the header `webhook-id`.
    pub id: String,
    pub at_ms: u64,
    /// The JSON body.
    pub body: String,
}

/// Adds messages to an outbox.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueMessages {
    pub webhook: String,
    /// The [`Outbox::seen`] and [`Outbox::open`] from which the messages were derived.
    pub expected: (Revision, Vec<OpenIncident>),
    pub seen: Revision,
    pub open: Vec<OpenIncident>,
    pub messages: Vec<Message>,
    /// Replaces [`Outbox::expiries`].
    #[serde(with = "optional")]
    pub expiries: Option<BTreeSet<String>>,
}

/// Records the result of an attempt to deliver a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteDelivery {
    pub webhook: String,
    /// The ID of the message.
    pub message: String,
    pub delivery: Delivery,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Delivery {
    Accepted,
    /// The attempt failed for this reason, and will be repeated.
    Failed(String),
    /// The message is given up for this reason.
    Dropped(String),
    Gone,
}

fn outbox<'s>(state: &'s mut State, webhook: &str) -> Result<&'s mut Outbox, Reply> {
    if !state.webhooks.contains_key(webhook) {
        refuse!(NotFound, "there is no webhook {webhook}");
    }
    Ok(Arc::make_mut(Arc::make_mut(&mut state.outboxes).entry(webhook.to_owned()).or_default()))
}

/// Returns the number of messages that may wait for a webhook.
fn capacity(state: &State, webhook: &str) -> usize {
    // Such messages never expire, and would all be sent when the webhook is added again.
    let is_gone = state.outboxes.get(webhook).is_some_and(|outbox| outbox.is_gone);
    if is_gone || !state.has(Feature::SharedOutboxes) {
        return SMALL_CAPACITY;
    }
    (WEBHOOK_MESSAGES_MAX / state.webhooks.len().max(1)).min(WEBHOOK_QUEUE_MAX)
}

impl Change for QueueMessages {
    fn summary(&self, _: Generation) -> String {
        format!("messages for webhook {}", self.webhook)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let capacity = capacity(state, &self.webhook);
        let outbox = outbox(state, &self.webhook)?;
        if outbox.seen != self.expected.0
            || outbox.open != self.expected.1
            || self.expiries.as_ref() == Some(&outbox.expiries)
        {
            refuse!(Conflict, "another leader has queued these messages");
        }
        (outbox.seen, outbox.open) = (self.seen, self.open.clone());
        if let Some(expiries) = &self.expiries {
            outbox.expiries.clone_from(expiries);
        }
        outbox.messages.extend(self.messages.iter().cloned().map(Arc::new));
        let excess = outbox.messages.len().saturating_sub(capacity);
        outbox.messages.drain(..excess);
        outbox.dropped += excess as u64;
        Ok(None)
    }
}

impl Change for NoteDelivery {
    fn summary(&self, _: Generation) -> String {
        format!("delivery to webhook {}", self.webhook)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let outbox = outbox(state, &self.webhook)?;
        let position = outbox.messages.iter().position(|message| message.id == self.message);
        let mut remove = || position.and_then(|at| outbox.messages.remove(at)).is_some();
        match &self.delivery {
            Delivery::Accepted => {
                remove();
                (outbox.failure, outbox.dropped) = (None, 0);
            }
            Delivery::Failed(reason) => outbox.failure = Some(reason.clone()),
            Delivery::Dropped(reason) => {
                outbox.dropped += u64::from(remove());
                outbox.failure = Some(reason.clone());
            }
            Delivery::Gone => {
                (outbox.failure, outbox.is_gone) = (Some("HTTP 410".to_owned()), true)
            }
        }
        Ok(None)
    }
}
