//! A node's Raft state at one moment, for the invariants.

use std::collections::BTreeSet;

use openraft::async_runtime::WatchReceiver;
use openraft::{EntryPayload, ServerState};

use crate::raft::cluster::Cluster;
use crate::raft::types::{Entry, LogId};

/// Which entry stands at an index of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Line {
    /// The leader that wrote it: term and node. They are ordered; a term may see more than one.
    pub leader: (u64, u64),
    pub index: u64,
    /// CRC-32 of what it holds; 0 if only its place is told.
    pub content: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sight {
    /// The vote: term and node.
    pub vote: (u64, u64),
    /// Whether it takes itself for the leader that it voted for.
    pub leads: bool,
    /// Members that vote; two sets while a change of them is under way, the new one last.
    pub voters: Vec<BTreeSet<u64>>,
    pub committed: Option<Line>,
    pub applied: Option<Line>,
    pub purged: Option<Line>,
    pub last: Option<u64>,
    /// Its log from the index on that was asked for.
    pub log: Vec<Line>,
}

/// Looks at a node whose Raft runs, and at its log from an index on.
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
