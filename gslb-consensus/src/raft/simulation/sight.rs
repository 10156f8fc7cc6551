//! Captures a node's Raft state at one instant, for invariant checks.

use std::collections::BTreeSet;

use openraft::async_runtime::WatchReceiver;
use openraft::{EntryPayload, ServerState};

use crate::raft::cluster::Cluster;
use crate::raft::types::{Entry, LogId};

/// Identifies the entry at one index of a Raft log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Line {
    /// The term and node ID of the leader that wrote the entry. These pairs are ordered, and a term may have more than
    /// one leader.
    pub leader: (u64, u64),
    pub index: u64,
    /// CRC-32 of the entry's payload. 0 if only the entry's position is known.
    pub content: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sight {
    /// The node's vote, as term and node ID.
    pub vote: (u64, u64),
    /// Whether the node considers itself the leader.
    pub leads: bool,
    /// The voter sets. There are two during joint consensus, with the new set last.
    pub voters: Vec<BTreeSet<u64>>,
    pub committed: Option<Line>,
    pub applied: Option<Line>,
    pub purged: Option<Line>,
    pub last: Option<u64>,
    /// The node's log entries from the requested index onwards.
    pub log: Vec<Line>,
}

/// Captures a node's Raft state and its log from index `from` onwards. Returns `None` if Raft is not running.
pub fn look(cluster: &Cluster, from: u64) -> Option<Sight> {
    let store = cluster.core.store()?;
    let raft = cluster.core.raft()?;
    let metrics = raft.metrics().borrow_watched().clone();
    metrics.running_state.as_ref().ok()?;
    let (purged, last, entries) = store.lines(from);
    Some(Sight {
        vote: (metrics.vote.leader_id.term, metrics.vote.leader_id.node_id),
        leads: metrics.state == ServerState::Leader,
        voters: metrics.membership_config.membership().get_joint_config().clone(),
        committed: metrics.local_committed.map(place),
        applied: metrics.last_applied.map(place),
        purged: purged.map(place),
        last,
        log: entries.iter().map(line).collect(),
    })
}

fn place(id: LogId) -> Line {
    Line { leader: (id.leader_id.term, id.leader_id.node_id), index: id.index, content: 0 }
}

fn line(entry: &Entry) -> Line {
    let content = match &entry.payload {
        EntryPayload::Blank => 0,
        EntryPayload::Normal(proposal) => crc32fast::hash(&proposal.0),
        EntryPayload::Membership(membership) => crc32fast::hash(membership.to_string().as_bytes()),
    };
    Line { content, ..place(entry.log_id) }
}
