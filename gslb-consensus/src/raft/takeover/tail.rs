//! Reads a node's whole log, including the tail that it has not applied. Other nodes may have committed those entries.

use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use openraft::EntryPayload;
use serde::{Deserialize, Serialize};

use super::branch::Branch;
use super::reports::TakeoverError;
use crate::background::in_background;
use crate::raft::core::Core;
use crate::raft::types::{Entry, SnapshotMeta, StoredMembership};
use gslb_state::{Envelope, State};

/// The ID of a log's last entry. The order is the one by which Raft finds the most up-to-date log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct LogEnd {
    term: u64,
    leader: u64,
    pub(super) index: u64,
}

impl LogEnd {
    pub(super) fn of(meta: &SnapshotMeta) -> Self {
        meta.last_log_id.map_or_else(Self::default, |id| Self {
            term: id.leader_id.term,
            leader: id.leader_id.node_id,
            index: id.index,
        })
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct LogSummary {
    pub(super) end: LogEnd,
    pub(super) applied_index: u64,
    /// The voter sets of the newest membership in the log. There are two during joint consensus.
    pub(super) voters: Vec<BTreeSet<u64>>,
    /// The voters and learners of that membership.
    pub(super) members: BTreeSet<u64>,
}

/// The published state, and the log entries after it.
pub(super) struct Tail {
    applied: Arc<State>,
    applied_index: u64,
    entries: Vec<Entry>,
    /// The last log ID and the membership at the end of the log.
    pub(super) meta: SnapshotMeta,
}

impl Tail {
    pub(super) fn summary(&self) -> LogSummary {
        let membership = self.meta.last_membership.membership();
        LogSummary {
            end: LogEnd::of(&self.meta),
            applied_index: self.applied_index,
            voters: membership.get_joint_config().clone(),
            members: membership.nodes().map(|(id, _)| *id).collect(),
        }
    }
}

/// The result of the last replay. A node without a quorum would otherwise replay the same tail for every poll.
#[derive(Default)]
pub(super) struct ReplayCache(Mutex<Option<Replayed>>);

#[derive(Clone)]
struct Replayed {
    branch: Branch,
    end: LogEnd,
    state: Arc<State>,
}

impl Core {
    /// Returns the tail of this node's log. Fails unless Raft is running or paused.
    pub(super) fn tail(&self) -> Result<Tail, TakeoverError> {
        let log = self.store().or_else(|| self.takeover.pause.log());
        let log = log.ok_or_else(|| self.not_running())?;
        let (mut meta, applied) = self.view.committed();
        let applied_index = LogEnd::of(&meta).index;
        let next = meta.last_log_id.map_or(0, |id| id.index + 1);
        let (purged, _, mut entries) = log.entries_from(next);
        if purged.is_some_and(|id| id.index >= next) {
            let reason = format!("{} is installing a snapshot", self.identity.name);
            return Err(TakeoverError::failed(reason));
        }
        // A state that was followed from memory can come from a later leader, which has replaced these entries.
        entries.retain(|entry| Some(entry.log_id) > meta.last_log_id);
        advance(&mut meta, &entries);
        Ok(Tail { applied, applied_index, entries, meta })
    }

    /// Returns the commands in the tail of this node's log. The list is empty while the log cannot be read.
    pub(in crate::raft) fn unapplied_commands(&self) -> Vec<Envelope> {
        let entries = self.tail().map(|tail| tail.entries).unwrap_or_default();
        let decode = |entry: &Entry| match &entry.payload {
            EntryPayload::Normal(command) => Envelope::decode(&command.0).ok(),
            _ => None,
        };
        entries.iter().filter_map(decode).collect()
    }

    /// Returns the state at the end of the log.
    pub(super) async fn replay(&self, tail: Tail) -> Result<Arc<State>, TakeoverError> {
        let cache = &self.takeover.replayed.0;
        let (branch, end) = (Branch::of(&tail.applied), LogEnd::of(&tail.meta));
        if tail.entries.is_empty() {
            *cache.lock() = None;
            return Ok(tail.applied);
        }
        let cached = cache.lock().clone();
        if let Some(cached) = cached.filter(|cached| cached.branch == branch && cached.end == end) {
            return Ok(cached.state);
        }
        let state = in_background(move || apply_all(&tail.applied, &tail.entries)).await;
        let state = Arc::new(state.map_err(TakeoverError::failed)?);
        *cache.lock() = Some(Replayed { branch, end, state: Arc::clone(&state) });
        Ok(state)
    }

    pub(super) async fn newest_state(&self) -> Result<Arc<State>, TakeoverError> {
        let tail = self.tail()?;
        self.replay(tail).await
    }
}

/// Moves `meta` to the end of `entries`.
pub(in crate::raft) fn advance(meta: &mut SnapshotMeta, entries: &[Entry]) {
    for entry in entries {
        meta.last_log_id = Some(entry.log_id);
        if let EntryPayload::Membership(membership) = &entry.payload {
            meta.last_membership = StoredMembership::new(Some(entry.log_id), membership.clone());
        }
    }
}

pub(in crate::raft) fn apply_all(applied: &State, entries: &[Entry]) -> io::Result<State> {
    let mut state = applied.clone();
    for entry in entries {
        if let EntryPayload::Normal(command) = &entry.payload {
            let index = entry.log_id.index;
            let envelope = Envelope::decode(&command.0)
                .map_err(|unknown| io::Error::other(format!("log entry {index}: {unknown}")))?;
            let _ = state.apply(index, &envelope);
            state.chain_entry(&command.0);
        }
    }
    Ok(state)
}
