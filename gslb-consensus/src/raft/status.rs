//! The Raft status of a node.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use gslb_state::nodes::DiskPace;
use gslb_state::nodes::Space;

/// What a node does in Raft just now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// Takes writes and brings them to the others.
    Leader,
    /// Asks the others for their vote.
    Candidate,
    Follower,
    /// Follows a leader and has no vote (yet).
    Learner,
    /// Has no part in Raft: it follows the feed of another node.
    Observer,
    /// Raft does not run; the node goes on answering with what it has.
    Stopped,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub id: u64,
    pub voter: bool,
    /// `host:port` of its Raft listener.
    pub raft: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftStatus {
    pub node_id: u64,
    /// Who leads, as far as this node knows.
    pub leader: Option<u64>,
    pub role: Role,
    pub term: u64,
    pub last_log_index: u64,
    pub applied_index: u64,
    pub members: Vec<Member>,
    /// How long ago this node last knew of a quorum, ms; none if never since it started.
    ///
    /// In what [`super::Cluster::status_changes`] gives it is as old as the last other change.
    pub quorum_age_ms: Option<u64>,
    /// Why applying or Raft as a whole has stopped.
    pub halted: Option<String>,
    /// Whether the data folder is another one than that which joined the cluster under this number: it was
    /// emptied or swapped, and the node gets nothing and votes for nobody.
    pub has_wrong_data_folder: bool,
    /// A node that is no member any more, removed or of before a restore, and spoke to this one lately.
    pub stray: Option<u64>,
    /// The nodes that lately lacked log entries which they had confirmed to this one.
    pub lost_entries: BTreeSet<u64>,
    pub space: Space,
    /// How long it takes until the log is on disk.
    pub disk: DiskPace,
    /// On the leader: the nodes whose clocks are more than 2 s from the voters' median, and by how
    /// many seconds they are ahead.
    pub clocks_apart_s: BTreeMap<u64, i64>,
}

impl RaftStatus {
    /// The status of a node whose Raft does not run yet.
    pub(crate) fn stopped(node_id: u64) -> Self {
        Self {
            node_id,
            leader: None,
            role: Role::Stopped,
            term: 0,
            last_log_index: 0,
            applied_index: 0,
            members: Vec::new(),
            quorum_age_ms: None,
            halted: None,
            has_wrong_data_folder: false,
            stray: None,
            lost_entries: BTreeSet::new(),
            space: Space::default(),
            disk: DiskPace::default(),
            clocks_apart_s: BTreeMap::new(),
        }
    }
}
