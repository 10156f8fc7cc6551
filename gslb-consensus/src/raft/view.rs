//! The applied state as published to the rest of the node. It remains available across Raft restarts.
//!
//! Below `Generation::FLOOR`, the published state is a raised copy. Only [`View::committed`] returns the original.

use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::watch;

use super::agreement::RecentHashes;
use super::takeover::Branch;
use super::types::{LogId, SnapshotMeta};
use gslb_state::{PreparedConfig, State};

/// The last log index that the state machine has applied, or `None` if it has applied nothing.
type Applied = Option<u64>;

#[derive(Default)]
pub(crate) struct View {
    state: watch::Sender<Arc<State>>,
    applied: watch::Sender<Applied>,
    /// The last log ID and the membership of the published state. Locked while the state is replaced.
    meta: Mutex<SnapshotMeta>,
    halted: watch::Sender<Option<String>>,
    /// Command bytes applied since the last snapshot. Counting them lets a few large commands trigger a snapshot too.
    unsaved_bytes: AtomicU64,
    /// The next configuration, which this node has decoded and checked in advance of applying its command.
    prepared: Mutex<Option<PreparedConfig>>,
    pub(super) hashes: RecentHashes,
}

impl View {
    /// Publishes a state, unless a later state is already published. After a restart, Raft replays its log and passes
    /// through older states, which must not be published again. Neither must a late state of a branch that this node
    /// has left.
    pub(crate) fn publish(&self, state: &State, meta: &SnapshotMeta) {
        let mut published = self.meta.lock();
        let applied = meta.last_log_id.map(|id| id.index);
        let is_other_branch =
            published.last_log_id.is_some() && Branch::of(state) != Branch::of(&self.state());
        if is_other_branch || applied < self.applied() {
            return;
        }
        published.clone_from(meta);
        if self.state.borrow().index != state.index || self.state.borrow().history != state.history
        {
            self.state.send_replace(Arc::new(state.clone()).raised_copy());
        }
        self.applied.send_replace(applied);
    }

    /// Publishes the first state of another branch, whose log index may be lower than the published one.
    pub(crate) fn enter_branch(&self, state: State, meta: SnapshotMeta) {
        let mut published = self.meta.lock();
        self.set_prepared(None);
        self.reset_unsaved();
        self.hashes.restart_at(&state);
        self.state.send_replace(Arc::new(state).raised_copy());
        self.applied.send_replace(meta.last_log_id.map(|id| id.index));
        *published = meta;
    }

    /// Returns the state to which the next log entry applies, together with its last log ID and membership.
    pub(crate) fn committed(&self) -> (SnapshotMeta, Arc<State>) {
        let published = self.meta.lock();
        let state = self.state();
        (published.clone(), state.raised_from.clone().unwrap_or(state))
    }

    /// Returns the published state together with its last log ID.
    pub(crate) fn last_applied(&self) -> (Option<LogId>, Arc<State>) {
        let published = self.meta.lock();
        (published.last_log_id, self.state())
    }

    pub(crate) fn publish_from_feed(&self, state: Arc<State>) {
        let applied = Some(state.index);
        self.state.send_replace(state.raised_serving_copy());
        self.applied.send_replace(applied);
    }

    pub(crate) fn state(&self) -> Arc<State> {
        Arc::clone(&self.state.borrow())
    }

    pub(crate) fn applied(&self) -> Applied {
        *self.applied.borrow()
    }

    pub(crate) fn watch_state(&self) -> watch::Receiver<Arc<State>> {
        self.state.subscribe()
    }

    pub(crate) fn watch_applied(&self) -> watch::Receiver<Applied> {
        self.applied.subscribe()
    }

    /// Records the reason why applying has stopped, or clears it with `None`.
    pub(crate) fn set_halted(&self, reason: Option<String>) {
        self.halted.send_if_modified(|halted| {
            let changed = *halted != reason;
            *halted = reason;
            changed
        });
    }

    pub(crate) fn halted(&self) -> Option<String> {
        self.halted.borrow().clone()
    }

    pub(crate) fn watch_halted(&self) -> watch::Receiver<Option<String>> {
        self.halted.subscribe()
    }

    /// Replaces the precomputed next configuration, and returns the one that was stored before.
    pub(crate) fn set_prepared(&self, prepared: Option<PreparedConfig>) -> Option<PreparedConfig> {
        std::mem::replace(&mut self.prepared.lock(), prepared)
    }

    pub(crate) fn count_unsaved(&self, bytes: usize) {
        self.unsaved_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub(crate) fn unsaved_bytes(&self) -> u64 {
        self.unsaved_bytes.load(Ordering::Relaxed)
    }

    /// Resets the count of unsaved bytes, because a snapshot covers everything applied so far.
    pub(crate) fn reset_unsaved(&self) {
        self.unsaved_bytes.store(0, Ordering::Relaxed);
    }
}
