//! Error types for cluster operations, one enum per operation.

use crate::raft::disk::log::OpenError;
use gslb_identity::IdentityError;

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error("the operating system refused: {0}")]
    System(std::io::Error),
    #[error("Raft did not start: {0}")]
    Raft(String),
    /// The log contains a command that this version does not support.
    #[error("cannot apply the log: {0}")]
    Halted(String),
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// This node is cut off from the quorum, and the command had no effect. `leader` is the last known leader.
    #[error("this node is cut off from the quorum{}", last_leader(*.leader))]
    NoQuorum { leader: Option<u64> },
    /// No leader was found in time. The command had no effect.
    #[error("no leader was found in time; nothing has changed")]
    NoLeader,
    /// The command was sent, but no reply arrived. It may or may not take effect.
    ///
    /// Retrying with the same origin is safe, because the command takes effect at most once.
    #[error("no answer; the change may or may not take effect: {reason}")]
    Unknown { reason: String },
    /// Raft is not running on this node.
    #[error("Raft is not running on this node: {reason}")]
    Stopped { reason: String },
    /// This node is an observer, and the command had no effect. Changes must be sent to the APIs in `members`.
    #[error("this node is an observer: changes go to {}", .members.join(", "))]
    Observer { members: Vec<String> },
    /// This node has too many commands in progress. The command had no effect.
    #[error("too many changes in progress; nothing has changed")]
    Busy,
    /// The leader's version does not support the command. The command had no effect.
    #[error("the leader does not know the command: {reason}")]
    Unsupported { reason: String },
}

/// The reason why a linearizable read failed. The possibly stale local state is always available.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// No leader confirmed the commit index in time.
    #[error("no leader confirmed the newest state: {reason}")]
    NoLeader { reason: String },
    /// Raft is not running on this node.
    #[error("Raft is not running on this node")]
    Stopped,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransferError {
    #[error("node {0} is not a voter")]
    NoVoter(u64),
    #[error("no leader is known")]
    NoLeader,
    /// The leader rejected the transfer request, or the target node did not become leader.
    #[error("leadership was not transferred: {0}")]
    Failed(String),
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// The node was not reached, so the request had no effect.
    #[error("unreachable: {0}")]
    Unreachable(String),
    /// The node's host is reachable, but refused the connection.
    #[error("connection refused: {0}")]
    Refused(String),
    /// One of the two nodes rejected the other's certificate.
    #[error("certificate problem: {0}")]
    Distrusted(String),
    /// No response arrived. The request may have taken effect.
    #[error("no answer: {0}")]
    Unanswered(String),
}

fn last_leader(leader: Option<u64>) -> String {
    leader.map_or_else(String::new, |id| format!("; the last known leader is node {id}"))
}
