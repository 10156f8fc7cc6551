//! The plans, status and errors that the takeover methods of `Cluster` return.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use gslb_state::takeover::{ConflictReason, DiscardedChanges};
use gslb_state::{RefusalCode, Reply, Revision};

/// A reachable member that continues in the new history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survivor {
    pub id: u64,
    pub name: String,
    pub last_log_index: u64,
}

/// The effect of a takeover, planned or carried out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakeoverPlan {
    pub survivors: Vec<Survivor>,
    /// The ID of the survivor with the newest log.
    pub source: u64,
    /// The names of the other members, by ID.
    pub lost: BTreeMap<u64, String>,
    /// The first revision of the new history.
    pub revision: Revision,
    /// The survivors that had not joined the new history when the reply was sent. They keep trying. Empty in a plan.
    pub pending: BTreeSet<u64>,
    /// Descriptions of the changes that no survivor has seen committed, and that take effect with the takeover.
    pub unconfirmed: Vec<String>,
    /// The names of the lost members that still run, but whose disks hang.
    pub stalled: Vec<String>,
    /// The names of the survivors that have served a newer state than any survivor has stored.
    pub outdated: Vec<String>,
}

/// The effect of an admin's choice between the sides of a conflict, planned or carried out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChoicePlan {
    /// The names of the reachable members of the chosen side, by ID.
    pub stays: BTreeMap<u64, String>,
    /// The names of the members of the other sides, by ID.
    pub gives_way: BTreeMap<u64, String>,
    /// The names of the chosen side's members that are removed because another side has removed them, by ID.
    pub removed: BTreeMap<u64, String>,
    /// The changes that each other side loses. `file` is empty, because the nodes of that side save the changes later.
    pub discarded: Vec<DiscardedChanges>,
    /// The first revision of the new history.
    pub revision: Revision,
    pub active_sites: Vec<String>,
}

/// Another side of the cluster that cannot be merged with this node's side until an admin chooses one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SideConflict {
    /// The names of the other side's members, by ID.
    pub nodes: BTreeMap<u64, String>,
    pub reason: ConflictReason,
    /// Whether a node of the other side has responded within the last few seconds.
    pub is_reachable: bool,
}

/// The facts about takeovers that need more than the replicated state. `State::takeovers` has the rest.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TakeoverStatus {
    /// The committed conflicts, and those that this node has seen but could not commit.
    pub conflicts: Vec<SideConflict>,
    /// Whether this node has stopped Raft, because the side that continues has removed this node.
    pub is_removed: bool,
    /// The changes that this removed node has saved. A node that rejoins commits its list instead.
    pub discarded: Option<DiscardedChanges>,
}

/// The reason why a takeover or a choice was not carried out. Nodes are identified by their names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum TakeoverError {
    /// The request was sent to an observer.
    #[error("this node is an observer: send the request to a member")]
    Observer,
    /// A witness cannot lead the new history.
    #[error("{node} is a witness and cannot lead: use another member of its side")]
    Witness { node: String },
    /// The reachable `nodes` have a quorum, or can form one.
    #[error("a quorum is reachable through {}, so a takeover is not needed", .nodes.join(", "))]
    QuorumReachable { nodes: Vec<String> },
    /// A reachable node belongs to a later takeover, which this node will rejoin.
    #[error("{node} belongs to a later takeover: send the request to {node}")]
    NewerHistory { node: String },
    /// A node takes part in another takeover or choice.
    #[error("{node} takes part in another takeover: check the status, then try again")]
    Busy { node: String },
    #[error("there is no conflict, so there is no side to choose")]
    NoConflict,
    #[error("neither side has a member {node}")]
    UnknownNode { node: String },
    /// The node that would lead the new history has been removed, on its own side or on another side.
    #[error("{node} has been removed from the cluster: use another member")]
    Removed { node: String },
    /// A required node did not respond. Nothing has changed.
    #[error("{node} did not respond, and nothing has changed: {reason}")]
    Unreachable { node: String, reason: String },
    /// The replicated state refuses the change, for example because the caller is not an admin.
    #[error("{message}")]
    Refused { code: RefusalCode, message: String },
    /// The outcome is unknown, or a node could not stop Raft or write its data directory.
    #[error("{reason}; check the status before you try again")]
    Failed { reason: String },
    #[error("the disk of {node} hangs: send the request to a member whose disk works")]
    DiskHangs { node: String },
    /// The reachable nodes would be a majority, if the disks of `nodes` returned.
    #[error(
        "the disks of {} hang, and may still return. A takeover is possible in {wait_s} s, or once those nodes are \
         stopped. To move traffic meanwhile, add --emergency to drain, force, set-weight or clear",
        .nodes.join(", ")
    )]
    Stalled { nodes: Vec<String>, wait_s: u64 },
}

impl TakeoverError {
    pub(super) fn failed(reason: impl ToString) -> Self {
        Self::Failed { reason: reason.to_string() }
    }

    pub(super) fn from_refusal(reply: Reply) -> Self {
        match reply {
            Reply::Refused { code, message, .. } => Self::Refused { code, message },
            Reply::Done { revision, .. } => {
                Self::failed(format!("revision {revision} was reported as a refusal"))
            }
        }
    }
}
