//! Version 1 wire layouts of the Raft messages, built from the types in [`super::wire`].

use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderError,
    TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};

use super::wire::{EntryV1, LogIdV1, VoteV1, Wire, WireError};
use crate::raft::types::{Entry, LogId, TypeConfig, Vote};

/// Wire layout of an AppendEntries request. A request without entries is a heartbeat.
#[derive(Serialize, Deserialize)]
pub(crate) struct AppendV1 {
    vote: VoteV1,
    prev_log_id: Option<LogIdV1>,
    entries: Vec<EntryV1>,
    leader_commit: Option<LogIdV1>,
}

impl Wire for AppendEntriesRequest<TypeConfig> {
    type V1 = AppendV1;

    fn to_v1(&self) -> AppendV1 {
        AppendV1 {
            vote: self.vote.to_v1(),
            prev_log_id: self.prev_log_id.to_v1(),
            entries: self.entries.iter().map(Wire::to_v1).collect(),
            leader_commit: self.leader_commit.to_v1(),
        }
    }

    fn from_v1(v1: AppendV1) -> Result<Self, WireError> {
        Ok(Self {
            vote: Vote::from_v1(v1.vote)?,
            prev_log_id: Option::<LogId>::from_v1(v1.prev_log_id)?,
            entries: v1.entries.into_iter().map(Entry::from_v1).collect::<Result<_, _>>()?,
            leader_commit: Option::<LogId>::from_v1(v1.leader_commit)?,
        })
    }
}

/// The response to an AppendEntries request, without the log IDs that the sender knows from its request.
#[derive(Clone, Copy)]
pub(crate) enum Appended {
    Success,
    Conflict,
    HigherVote(Vote),
}

impl Appended {
    pub(super) fn new(result: &AppendResult<TypeConfig>) -> Self {
        match result {
            Ok(_) => Self::Success,
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(*vote),
        }
    }

    pub(super) fn result_of(
        self,
        request: &AppendEntriesRequest<TypeConfig>,
    ) -> Result<AppendResult<TypeConfig>, WireError> {
        Ok(match (self, request.prev_log_id) {
            (Self::Success, prev) => Ok(request.entries.last().map(|entry| entry.log_id).or(prev)),
            (Self::Conflict, Some(log_id)) => Err(AppendError::Conflict { log_id, hint: None }),
            (Self::Conflict, None) => {
                return Err(WireError::new("a conflict before the first entry"));
            }
            (Self::HigherVote(vote), _) => Err(AppendError::HigherVote(vote)),
        })
    }
}

/// Wire layout of an AppendEntries response. `kind` is 0 for success, 2 for a conflict and 3 for a higher vote. No
/// release sends kind 1 or a `log_id`.
#[derive(Serialize, Deserialize)]
pub(crate) struct AppendedV1 {
    kind: u8,
    log_id: Option<LogIdV1>,
    vote: Option<VoteV1>,
}

impl Wire for Appended {
    type V1 = AppendedV1;

    fn to_v1(&self) -> AppendedV1 {
        let (kind, vote) = match self {
            Self::Success => (0, None),
            Self::Conflict => (2, None),
            Self::HigherVote(vote) => (3, Some(vote.to_v1())),
        };
        AppendedV1 { kind, log_id: None, vote }
    }

    fn from_v1(v1: AppendedV1) -> Result<Self, WireError> {
        match (v1.kind, v1.vote) {
            (0, _) => Ok(Self::Success),
            (2, _) => Ok(Self::Conflict),
            (3, Some(vote)) => Ok(Self::HigherVote(Vote::from_v1(vote)?)),
            (other, _) => Err(WireError::new(format_args!("an append answer of kind {other}"))),
        }
    }
}

/// Wire layout of a vote or pre-vote request.
#[derive(Serialize, Deserialize)]
pub(crate) struct VoteRequestV1 {
    vote: VoteV1,
    last_log_id: Option<LogIdV1>,
    leadership_transfer: bool,
}

impl Wire for VoteRequest<TypeConfig> {
    type V1 = VoteRequestV1;

    fn to_v1(&self) -> VoteRequestV1 {
        VoteRequestV1 {
            vote: self.vote.to_v1(),
            last_log_id: self.last_log_id.to_v1(),
            leadership_transfer: self.leadership_transfer_from.is_some(),
        }
    }

    fn from_v1(v1: VoteRequestV1) -> Result<Self, WireError> {
        let last_log_id = Option::<LogId>::from_v1(v1.last_log_id)?;
        let mut request = Self::new(Vote::from_v1(v1.vote)?, last_log_id);
        // The layout does not name the leader that authorised a transfer. The route fills it in.
        request.leadership_transfer_from = v1.leadership_transfer.then_some(request.vote);
        Ok(request)
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct VoteResponseV1 {
    vote: VoteV1,
    granted: bool,
    last_log_id: Option<LogIdV1>,
}

impl Wire for VoteResponse<TypeConfig> {
    type V1 = VoteResponseV1;

    fn to_v1(&self) -> VoteResponseV1 {
        VoteResponseV1 {
            vote: self.vote.to_v1(),
            granted: self.vote_granted,
            last_log_id: self.last_log_id.to_v1(),
        }
    }

    fn from_v1(v1: VoteResponseV1) -> Result<Self, WireError> {
        let last_log_id = Option::<LogId>::from_v1(v1.last_log_id)?;
        Ok(Self::new(Vote::from_v1(v1.vote)?, last_log_id, v1.granted))
    }
}

impl Wire for SnapshotResponse<TypeConfig> {
    type V1 = VoteV1;

    fn to_v1(&self) -> VoteV1 {
        self.vote.to_v1()
    }

    fn from_v1(v1: VoteV1) -> Result<Self, WireError> {
        Ok(Self::new(Vote::from_v1(v1)?))
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct TransferV1 {
    from_leader: VoteV1,
    to: u64,
    last_log_id: Option<LogIdV1>,
}

impl Wire for TransferLeaderRequest<TypeConfig> {
    type V1 = TransferV1;

    fn to_v1(&self) -> TransferV1 {
        TransferV1 {
            from_leader: self.from_leader().to_v1(),
            to: *self.to_node_id(),
            last_log_id: self.last_log_id().copied().to_v1(),
        }
    }

    fn from_v1(v1: TransferV1) -> Result<Self, WireError> {
        let last_log_id = Option::<LogId>::from_v1(v1.last_log_id)?;
        Ok(Self::new(Vote::from_v1(v1.from_leader)?, v1.to, last_log_id))
    }
}

/// Wire layout of a leadership transfer response. `kind` is 0 if accepted, 1 if the vote has changed and 2 if the log
/// is not flushed.
#[derive(Serialize, Deserialize)]
pub(crate) struct TransferredV1 {
    kind: u8,
    votes: Option<(VoteV1, VoteV1)>,
    logs: (Option<LogIdV1>, Option<LogIdV1>),
}

impl Wire for TransferLeaderResponse<TypeConfig> {
    type V1 = TransferredV1;

    fn to_v1(&self) -> TransferredV1 {
        match self {
            Ok(()) => TransferredV1 { kind: 0, votes: None, logs: (None, None) },
            Err(TransferLeaderError::VoteChanged { expected, actual }) => {
                let votes = Some((expected.to_v1(), actual.to_v1()));
                TransferredV1 { kind: 1, votes, logs: (None, None) }
            }
            Err(TransferLeaderError::LogNotFlushed { expected, actual }) => {
                TransferredV1 { kind: 2, votes: None, logs: (expected.to_v1(), actual.to_v1()) }
            }
        }
    }

    fn from_v1(v1: TransferredV1) -> Result<Self, WireError> {
        match (v1.kind, v1.votes) {
            (0, _) => Ok(Ok(())),
            (1, Some((expected, actual))) => Ok(Err(TransferLeaderError::VoteChanged {
                expected: Vote::from_v1(expected)?,
                actual: Vote::from_v1(actual)?,
            })),
            (2, _) => Ok(Err(TransferLeaderError::LogNotFlushed {
                expected: Option::<LogId>::from_v1(v1.logs.0)?,
                actual: Option::<LogId>::from_v1(v1.logs.1)?,
            })),
            (other, _) => Err(WireError::new(format_args!("a transfer answer of kind {other}"))),
        }
    }
}
