//! The Raft status of a node.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use gslb_state::nodes::DiskPace;
use gslb_state::nodes::Space;

/// A node's current role in Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// The node accepts writes and replicates them to the other members.
    Leader,
    /// The node is requesting votes from the other voters.
    Candidate,
    Follower,
    /// The node replicates the leader's log but has no vote.
    Learner,
    /// The node takes no part in Raft, and follows another node's feed.
    Observer,
    /// Raft is not running. The node keeps answering DNS queries from its last state.
    Stopped,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub id: u64,
    pub voter: bool,
    /// The `host:port` of the member's Raft listener.
    pub raft: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftStatus {
    pub node_id: u64,
    /// ID of the leader, as far as this node knows.
    pub leader: Option<u64>,
    pub role: Role,
    pub term: u64,
    pub last_log_index: u64,
    pub applied_index: u64,
    pub members: Vec<Member>,
    /// The old and the new set of voters during a membership change (joint consensus), and otherwise empty. A quorum
    /// then needs a majority of each set.
    #[serde(skip)]
    pub joint_voters: Vec<BTreeSet<u64>>,
    /// Time since this node last confirmed a quorum, in ms. `None` if there has been no quorum since startup.
    ///
    /// In statuses from [`super::Cluster::status_changes`], this value is updated only when another field changes.
    pub quorum_age_ms: Option<u64>,
    /// Whether the quorum is lost because an entry has waited too long for its commit. Heartbeats may still arrive.
    #[serde(skip)]
    pub is_stalled: bool,
    /// The reason why the state machine or Raft as a whole has stopped.
    pub halted: Option<String>,
    /// Whether this node's data directory was emptied or swapped after the node joined the cluster. Such a node
    /// receives no log entries and does not vote.
    pub has_wrong_data_folder: bool,
    /// A former member that recently contacted this node. It was either removed, or belonged to the cluster only before
    /// a restore from a backup.
    pub stray: Option<u64>,
    /// The nodes that recently lost log entries that they had acknowledged to this node.
    pub lost_entries: BTreeSet<u64>,
    /// The nodes whose identity was recently used by several processes at once.
    pub clones: BTreeSet<u64>,
    pub space: Space,
    /// Latency statistics of log writes.
    pub disk: DiskPace,
    /// The nodes whose clocks are more than 2 s from the voters' median, with the number of seconds by which each is
    /// ahead. Set only on the leader.
    pub clocks_apart_s: BTreeMap<u64, i64>,
}

impl RaftStatus {
    /// Returns the status of a node on which Raft is not running.
    pub(crate) fn stopped(node_id: u64) -> Self {
        Self {
            node_id,
            leader: None,
            role: Role::Stopped,
            term: 0,
            last_log_index: 0,
            applied_index: 0,
            members: Vec::new(),
            joint_voters: Vec::new(),
            quorum_age_ms: None,
            is_stalled: false,
            halted: None,
            has_wrong_data_folder: false,
            stray: None,
            lost_entries: BTreeSet::new(),
            clones: BTreeSet::new(),
            space: Space::default(),
            disk: DiskPace::default(),
            clocks_apart_s: BTreeMap::new(),
        }
    }
}
