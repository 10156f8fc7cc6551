//! The openraft type configuration, and short aliases for openraft's types.

use std::fmt;
use std::sync::Arc;

use openraft::EntryPayload;
use serde::{Deserialize, Serialize};

use gslb_state::Reply;

openraft::declare_raft_types!(
    pub(crate) TypeConfig:
        D = LogData,
        R = Outcome,
        NodeId = u64,
        Node = Dial,
);

pub(crate) type Raft = openraft::Raft<TypeConfig, super::machine::StateMachine>;
pub(crate) type LogId = openraft::alias::LogIdOf<TypeConfig>;
pub(crate) type Vote = openraft::alias::VoteOf<TypeConfig>;
pub(crate) type Entry = openraft::alias::EntryOf<TypeConfig>;
pub(crate) type LeaderId = openraft::alias::LeaderIdOf<TypeConfig>;
pub(crate) type Membership = openraft::Membership<u64, Dial>;
pub(crate) type StoredMembership = openraft::alias::StoredMembershipOf<TypeConfig>;
pub(crate) type SnapshotMeta = openraft::alias::SnapshotMetaOf<TypeConfig>;
pub(crate) type Snapshot =
    openraft::alias::SnapshotOf<TypeConfig, crate::raft::disk::snapshots::SnapshotFile>;

/// The payload of a command in the log: an encoded envelope that is opaque to Raft.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LogData(pub(crate) Arc<[u8]>);

impl fmt::Debug for LogData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "command of {} bytes", self.0.len())
    }
}

impl fmt::Display for LogData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// Returns the size of an entry's command in bytes, or 0 if the entry has no command.
pub(crate) fn command_len(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(command) => command.0.len(),
        _ => 0,
    }
}

/// The result of applying a log entry. It contains no reply for Raft's own blank and membership entries.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Outcome(pub(crate) Option<Reply>);

/// A member's connection details, as stored in the Raft membership.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Dial {
    /// The unresolved `host:port` of the member's Raft listener.
    pub(crate) raft: String,
    /// The UUID of the member's data directory. A wiped node has a different UUID, and does not count as the same
    /// member.
    pub(crate) data_uuid: String,
}
