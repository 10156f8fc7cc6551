//! Error types for cluster operations, one enum per operation.

use std::fmt;

use crate::raft::disk::log::OpenError;
use gslb_identity::IdentityError;

#[derive(Debug)]
pub enum StartError {
    Open(OpenError),
    Identity(IdentityError),
    System(std::io::Error),
    Raft(String),
    /// The log contains a command that this version does not support.
    Halted(String),
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Open(error) => error.fmt(f),
            Self::Identity(error) => error.fmt(f),
            Self::System(error) => write!(f, "the operating system refused: {error}"),
            Self::Raft(reason) => write!(f, "Raft did not start: {reason}"),
            Self::Halted(reason) => write!(f, "cannot apply the log: {reason}"),
        }
    }
}

impl std::error::Error for StartError {}

impl From<OpenError> for StartError {
    fn from(error: OpenError) -> Self {
        Self::Open(error)
    }
}

impl From<IdentityError> for StartError {
    fn from(error: IdentityError) -> Self {
        Self::Identity(error)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProposeError {
    /// This node is cut off from the quorum, and the command had no effect. `leader` is the last known leader.
    NoQuorum { leader: Option<u64> },
    /// No leader was found in time. The command had no effect.
    NoLeader,
    /// The command was sent, but no reply arrived. It may or may not take effect.
    ///
    /// Retrying with the same origin is safe, because the command takes effect at most once.
    Unknown { reason: String },
    /// Raft is not running on this node.
    Stopped { reason: String },
    /// This node is an observer, and the command had no effect. Changes must be sent to the APIs in `members`.
    Observer { members: Vec<String> },
    /// This node has too many commands in progress. The command had no effect.
    Busy,
    /// The leader's version does not support the command. The command had no effect.
    Unsupported { reason: String },
}

impl fmt::Display for ProposeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoQuorum { leader: Some(leader) } => {
                write!(
                    f,
                    "this node is cut off from the quorum; the last known leader is node {leader}"
                )
            }
            Self::NoQuorum { leader: None } => write!(f, "this node is cut off from the quorum"),
            Self::NoLeader => write!(f, "no leader was found in time; nothing has changed"),
            Self::Unknown { reason } => {
                write!(f, "no answer; the change may or may not take effect: {reason}")
            }
            Self::Stopped { reason } => write!(f, "Raft is not running on this node: {reason}"),
            Self::Observer { members } => {
                write!(f, "this node is an observer: changes go to {}", members.join(", "))
            }
            Self::Busy => write!(f, "too many changes in progress; nothing has changed"),
            Self::Unsupported { reason } => {
                write!(f, "the leader does not know the command: {reason}")
            }
        }
    }
}

impl std::error::Error for ProposeError {}

/// The reason why a linearizable read failed. The possibly stale local state is always available.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReadError {
    /// No leader confirmed the commit index in time.
    NoLeader { reason: String },
    /// Raft is not running on this node.
    Stopped,
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoLeader { reason } => {
                write!(f, "no leader confirmed the newest state: {reason}")
            }
            Self::Stopped => write!(f, "Raft is not running on this node"),
        }
    }
}

impl std::error::Error for ReadError {}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransferError {
    NoVoter(u64),
    NoLeader,
    /// The leader rejected the transfer request, or the target node did not become leader.
    Failed(String),
}

impl fmt::Display for TransferError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoVoter(id) => write!(f, "node {id} is not a voter"),
            Self::NoLeader => write!(f, "no leader is known"),
            Self::Failed(reason) => write!(f, "leadership was not transferred: {reason}"),
        }
    }
}

impl std::error::Error for TransferError {}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerError {
    /// The node was not reached, so the request had no effect.
    Unreachable(String),
    /// The node's host is reachable, but refused the connection.
    Refused(String),
    /// One of the two nodes rejected the other's certificate.
    Distrusted(String),
    /// No response arrived. The request may have taken effect.
    Unanswered(String),
}

impl fmt::Display for PeerError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreachable(reason) => write!(f, "unreachable: {reason}"),
            Self::Refused(reason) => write!(f, "connection refused: {reason}"),
            Self::Distrusted(reason) => write!(f, "certificate problem: {reason}"),
            Self::Unanswered(reason) => write!(f, "no answer: {reason}"),
        }
    }
}

impl std::error::Error for PeerError {}
