//! The detail that a vote has besides its verdict.

use super::Degradation;
use super::stored_cause::StoredCause;
use serde::{Deserialize, Serialize};

/// The cause of a vote, report or verdict that is neither plainly healthy nor plainly down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredCause", into = "StoredCause")]
pub enum VoteCause {
    /// The endpoint is up, but degraded. Convert a committed degradation with `into`, because it may stem from
    /// [`Self::Standby`].
    Degraded(Degradation),
    /// The endpoint is up, but does not pass the check that only the leader of a pool with `expect = "one"` passes.
    Standby,
    Down(DownCause),
}

/// The kind of a down vote for which the node has had no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DownCause {
    /// The node gets no reply, although it reaches other endpoints.
    Unreachable,
    /// The node has had no reply since it started. Only votes in pools with `single_site` have this cause.
    NeverReached,
}

impl VoteCause {
    /// Returns the degradation that the cause counts as outside an election, or `None` for a down vote.
    pub fn degradation(self) -> Option<Degradation> {
        match self {
            Self::Degraded(degradation) => Some(degradation),
            Self::Standby => Some(Degradation::StandbyVotes),
            Self::Down(_) => None,
        }
    }

    /// Returns the kind of a down vote, or `None` for an up vote.
    pub fn down_cause(self) -> Option<DownCause> {
        match self {
            Self::Down(cause) => Some(cause),
            Self::Degraded(_) | Self::Standby => None,
        }
    }

    /// Returns whether a vote with the verdict `up` can carry this cause.
    pub fn fits(self, up: bool) -> bool {
        match self {
            Self::Degraded(_) | Self::Standby => up,
            Self::Down(_) => !up,
        }
    }

    /// Returns whether a single probe cannot disprove the cause: slowness, rare errors or a broken path.
    pub(crate) fn needs_several_probes(self) -> bool {
        matches!(
            self,
            Self::Degraded(Degradation::SlowerThanUsual { .. } | Degradation::RareErrors)
                | Self::Down(DownCause::Unreachable)
        )
    }
}

impl From<Degradation> for VoteCause {
    fn from(degradation: Degradation) -> Self {
        match degradation {
            Degradation::StandbyVotes => Self::Standby,
            other => Self::Degraded(other),
        }
    }
}

impl From<DownCause> for VoteCause {
    fn from(cause: DownCause) -> Self {
        Self::Down(cause)
    }
}
