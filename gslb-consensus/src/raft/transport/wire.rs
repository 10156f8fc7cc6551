//! Version 1 of the binary encoding of stored log entries and of the fields of Raft messages.
//!
//! openraft's types have no stable layout, so each is converted field by field. The field order defines the format. Any
//! change needs a new version alongside this one, under a new URL path.

use gslb_state::ChunkBytes;
use openraft::EntryPayload;
use postcard::ser_flavors::Flavor;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use crate::raft::types::{
    Dial, Entry, LeaderId, LogData, LogId, Membership, SnapshotMeta, StoredMembership, Vote,
};

#[derive(Debug, thiserror::Error)]
#[error("not a message of version 1: {0}")]
pub(crate) struct WireError(String);

impl WireError {
    pub(super) fn new(reason: impl fmt::Display) -> Self {
        Self(reason.to_string())
    }
}

/// An openraft type that has a version 1 wire layout.
pub(crate) trait Wire: Sized {
    type V1: Serialize + DeserializeOwned;
    fn to_v1(&self) -> Self::V1;
    /// Converts from the wire layout. Fails on values that only a later version can produce.
    fn from_v1(v1: Self::V1) -> Result<Self, WireError>;

    fn encode(&self) -> Result<Vec<u8>, WireError> {
        self.encode_appending(Vec::new())
    }

    fn encode_appending<F: Flavor>(&self, bytes: F) -> Result<F::Output, WireError> {
        postcard::serialize_with_flavor(&self.to_v1(), bytes).map_err(WireError::new)
    }

    fn decode(bytes: &[u8]) -> Result<Self, WireError> {
        Self::from_v1(postcard::from_bytes(bytes).map_err(WireError::new)?)
    }
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct LogIdV1 {
    term: u64,
    node: u64,
    index: u64,
}

impl Wire for LogId {
    type V1 = LogIdV1;

    fn to_v1(&self) -> LogIdV1 {
        LogIdV1 { term: self.leader_id.term, node: self.leader_id.node_id, index: self.index }
    }

    fn from_v1(v1: LogIdV1) -> Result<Self, WireError> {
        let leader_id = LeaderId { term: v1.term, node_id: v1.node };
        Ok(Self { leader_id, index: v1.index })
    }
}

impl Wire for Option<LogId> {
    type V1 = Option<LogIdV1>;

    fn to_v1(&self) -> Option<LogIdV1> {
        self.as_ref().map(Wire::to_v1)
    }

    fn from_v1(v1: Option<LogIdV1>) -> Result<Self, WireError> {
        v1.map(LogId::from_v1).transpose()
    }
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct VoteV1 {
    term: u64,
    node: u64,
    committed: bool,
}

impl Wire for Vote {
    type V1 = VoteV1;

    fn to_v1(&self) -> VoteV1 {
        VoteV1 {
            term: self.leader_id.term,
            node: self.leader_id.node_id,
            committed: self.committed,
        }
    }

    fn from_v1(v1: VoteV1) -> Result<Self, WireError> {
        let leader_id = LeaderId { term: v1.term, node_id: v1.node };
        Ok(Self { leader_id, committed: v1.committed })
    }
}

/// Wire layout of a membership: the voter sets (two during joint consensus) and each node's connection details.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct MembershipV1 {
    voters: Vec<BTreeSet<u64>>,
    nodes: BTreeMap<u64, DialV1>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct DialV1 {
    raft: String,
    data_uuid: String,
}

impl Wire for Membership {
    type V1 = MembershipV1;

    fn to_v1(&self) -> MembershipV1 {
        let dial =
            |dial: &Dial| DialV1 { raft: dial.raft.clone(), data_uuid: dial.data_uuid.clone() };
        MembershipV1 {
            voters: self.get_joint_config().clone(),
            nodes: self.nodes().map(|(id, node)| (*id, dial(node))).collect(),
        }
    }

    fn from_v1(v1: MembershipV1) -> Result<Self, WireError> {
        let dial = |dial: DialV1| Dial { raft: dial.raft, data_uuid: dial.data_uuid };
        let nodes: BTreeMap<u64, Dial> =
            v1.nodes.into_iter().map(|(id, node)| (id, dial(node))).collect();
        if v1.voters.is_empty() && nodes.is_empty() {
            return Ok(Self::default());
        }
        Self::new(v1.voters, nodes).map_err(WireError::new)
    }
}

/// Wire layout of a log entry. `kind` is 0 for a blank entry, 1 for a command and 2 for a membership. These numbers are
/// never reused.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct EntryV1 {
    log_id: LogIdV1,
    kind: u8,
    /// Has the layout of a byte vector, but is serialised as one block.
    body: ChunkBytes,
}

impl Wire for Entry {
    type V1 = EntryV1;

    fn to_v1(&self) -> EntryV1 {
        let (kind, body) = match &self.payload {
            EntryPayload::Blank => (0, Arc::default()),
            EntryPayload::Normal(proposal) => (1, Arc::clone(&proposal.0)),
            // Encoding a membership cannot fail, because it consists only of strings and numbers.
            EntryPayload::Membership(members) => (2, members.encode().unwrap_or_default().into()),
        };
        EntryV1 { log_id: self.log_id.to_v1(), kind, body: ChunkBytes(body) }
    }

    fn from_v1(v1: EntryV1) -> Result<Self, WireError> {
        let payload = match v1.kind {
            0 => EntryPayload::Blank,
            1 => EntryPayload::Normal(LogData(v1.body.0)),
            2 => EntryPayload::Membership(Membership::decode(&v1.body.0)?),
            other => return Err(WireError::new(format_args!("an entry of kind {other}"))),
        };
        Ok(Self { log_id: LogId::from_v1(v1.log_id)?, payload })
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct SnapshotMetaV1 {
    last_log_id: Option<LogIdV1>,
    membership_log_id: Option<LogIdV1>,
    membership: MembershipV1,
}

impl Wire for SnapshotMeta {
    type V1 = SnapshotMetaV1;

    fn to_v1(&self) -> SnapshotMetaV1 {
        SnapshotMetaV1 {
            last_log_id: self.last_log_id.to_v1(),
            membership_log_id: self.last_membership.log_id().to_v1(),
            membership: self.last_membership.membership().to_v1(),
        }
    }

    fn from_v1(v1: SnapshotMetaV1) -> Result<Self, WireError> {
        let log_id = Option::<LogId>::from_v1(v1.membership_log_id)?;
        let membership = Membership::from_v1(v1.membership)?;
        Ok(Self {
            last_log_id: Option::<LogId>::from_v1(v1.last_log_id)?,
            last_membership: StoredMembership::new(log_id, membership),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log_id(term: u64, node: u64, index: u64) -> LogId {
        LogId { leader_id: LeaderId { term, node_id: node }, index }
    }

    #[test]
    fn every_entry_kind_round_trips() {
        let dial = Dial { raft: "a:1".to_owned(), data_uuid: "u".to_owned() };
        let members =
            Membership::new(vec![BTreeSet::from([1])], BTreeMap::from([(1, dial)])).unwrap();
        for payload in [
            EntryPayload::Blank,
            EntryPayload::Normal(LogData(b"abc".to_vec().into())),
            EntryPayload::Membership(members),
        ] {
            let entry = Entry { log_id: log_id(3, 1, 9), payload };
            assert_eq!(Entry::decode(&entry.encode().unwrap()).unwrap(), entry);
        }
    }

    #[test]
    fn unknown_entry_kind_is_an_error() {
        let v1 =
            EntryV1 { log_id: log_id(1, 1, 1).to_v1(), kind: 3, body: ChunkBytes(Arc::default()) };
        assert!(Entry::from_v1(v1).is_err());
    }

    #[test]
    fn entry_encoding_is_stable() {
        let payload = EntryPayload::Normal(LogData(vec![7; 200].into()));
        let entry = Entry { log_id: log_id(3, 1, 9), payload };
        let bytes = entry.encode().unwrap();
        assert_eq!(bytes[..6], [3, 1, 9, 1, 0xc8, 0x01]);
        assert_eq!(bytes[6..], [7; 200]);
    }

    #[test]
    fn vote_encoding_is_stable() {
        let vote = Vote { leader_id: LeaderId { term: 300, node_id: 2 }, committed: true };
        assert_eq!(vote.encode().unwrap(), [0xac, 0x02, 0x02, 0x01]);
    }
}
