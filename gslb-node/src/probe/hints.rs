//! Suspicions that no verdict has confirmed yet. They bypass Raft and move no traffic, so losing one only costs time.

use super::schedule::TaskId;
use gslb_model::EndpointId;
use gslb_state::ServedState;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::{Notify, watch};

/// Maximum number of waiting hints. More would exceed the spare budget of their receivers.
const WAITING_MAX: usize = 128;

/// The endpoints whose answers have `ttl_min` on this node, while it confirms a bad probe.
pub type Suspects = Arc<BTreeSet<EndpointId>>;

#[derive(Debug, Default)]
pub struct Hints {
    /// The hints for the other nodes.
    pub found: Mailbox,
    pub received: Mailbox,
    pub suspects: watch::Sender<Suspects>,
}

/// The tasks that had a bad probe, on their way to one reader.
#[derive(Debug, Default)]
pub struct Mailbox {
    waiting: Mutex<Vec<TaskId>>,
    added: Notify,
}

impl Mailbox {
    pub fn add(&self, hints: impl IntoIterator<Item = TaskId>) {
        let mut waiting = self.waiting.lock();
        for hint in hints.into_iter().take(WAITING_MAX - waiting.len()) {
            waiting.push(hint);
            self.added.notify_one();
        }
    }

    pub async fn take(&self) -> Vec<TaskId> {
        loop {
            let hints = std::mem::take(&mut *self.waiting.lock());
            if !hints.is_empty() {
                return hints;
            }
            self.added.notified().await;
        }
    }
}

/// Returns `state` with the suspects as disputed endpoints, which changes nothing but TTLs.
pub(crate) fn with_suspects(mut state: ServedState, suspects: &Suspects) -> ServedState {
    if !suspects.is_subset(&state.disputed) {
        state.edit(|state| state.disputed = Arc::new(&*state.disputed | suspects));
    }
    state
}
