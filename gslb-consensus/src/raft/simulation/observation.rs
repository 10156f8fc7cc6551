//! Captures a node's Raft state at one instant, for invariant checks.

use std::collections::BTreeSet;

use openraft::async_runtime::WatchReceiver;
use openraft::{EntryPayload, ServerState};

use crate::raft::cluster::Cluster;
use crate::raft::types::{Entry, LogId};

/// Identifies the entry at one index of a Raft log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntrySummary {
    /// The term and node ID of the leader that wrote the entry. A term may have more than one leader, so leaders are
    /// ordered by term and then by node ID.
    pub leader: (u64, u64),
    pub index: u64,
    /// CRC-32 of the entry's payload. 0 if only the entry's position is known.
    pub content: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RaftObservation {
    /// The ID of the takeover that started this log, or 0. Terms and indexes are comparable only within one branch.
    pub branch: u64,
    /// The node's vote, as term and node ID.
    pub vote: (u64, u64),
    /// Whether the node considers itself the leader.
    pub leads: bool,
    /// The voter sets. There are two during joint consensus, with the new set last.
    pub voters: Vec<BTreeSet<u64>>,
    pub committed: Option<EntrySummary>,
    pub applied: Option<EntrySummary>,
    pub purged: Option<EntrySummary>,
    pub last: Option<u64>,
    /// The node's log entries from the requested index onwards.
    pub log: Vec<EntrySummary>,
}

/// Captures a node's Raft state and its log from index `from` onwards. Returns `None` if Raft is not running.
pub fn observe_raft(cluster: &Cluster, from: u64) -> Option<RaftObservation> {
    let store = cluster.core.store()?;
    let raft = cluster.core.raft()?;
    let metrics = raft.metrics().borrow_watched().clone();
    metrics.running_state.as_ref().ok()?;
    let (purged, last, entries) = store.entries_from(from);
    Some(RaftObservation {
        branch: cluster.core.messenger.branch().0,
        vote: (metrics.vote.leader_id.term, metrics.vote.leader_id.node_id),
        leads: metrics.state == ServerState::Leader,
        voters: metrics.membership_config.membership().get_joint_config().clone(),
        committed: metrics.local_committed.map(summarize_log_id),
        applied: metrics.last_applied.map(summarize_log_id),
        purged: purged.map(summarize_log_id),
        last,
        log: entries.iter().map(summarize_entry).collect(),
    })
}

fn summarize_log_id(id: LogId) -> EntrySummary {
    EntrySummary { leader: (id.leader_id.term, id.leader_id.node_id), index: id.index, content: 0 }
}

fn summarize_entry(entry: &Entry) -> EntrySummary {
    let content = match &entry.payload {
        EntryPayload::Blank => 0,
        EntryPayload::Normal(proposal) => crc32fast::hash(&proposal.0),
        EntryPayload::Membership(membership) => crc32fast::hash(membership.to_string().as_bytes()),
    };
    EntrySummary { content, ..summarize_log_id(entry.log_id) }
}
