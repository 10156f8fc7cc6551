//! The worst thing that happens to the clients of a name.

use gslb_api::{AnswerState, OutcomeCause};
use serde::{Deserialize, Serialize};

/// The worst effect comes first. The history stores this type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Effect {
    Servfail,
    NoAddress,
    FailingEndpoints,
    /// The last leader stays in the answers. It may count as up, but it no longer does a leader's work.
    NoLeader,
    Fallback,
    FailingRequests,
    /// All clients get working endpoints, although they may have moved.
    Served,
}

impl Effect {
    pub(crate) fn of_answer(answer: &AnswerState) -> Self {
        match answer {
            AnswerState::Servfail => Self::Servfail,
            AnswerState::Nodata => Self::NoAddress,
            AnswerState::Failing => Self::FailingEndpoints,
            AnswerState::Fallback => Self::Fallback,
            AnswerState::Degraded | AnswerState::Ok | AnswerState::Other(_) => Self::Served,
        }
    }

    pub(crate) fn is_harm(self) -> bool {
        self != Self::Served
    }

    /// Returns the answer that clients get during an incident with this effect.
    pub(crate) fn answer(self) -> AnswerState {
        match self {
            Self::Servfail => AnswerState::Servfail,
            Self::NoAddress => AnswerState::Nodata,
            Self::FailingEndpoints | Self::NoLeader => AnswerState::Failing,
            Self::Fallback => AnswerState::Fallback,
            Self::FailingRequests | Self::Served => AnswerState::Degraded,
        }
    }

    /// Returns the cause of the harm, or `None` if the clients are served.
    pub(crate) fn harm(self) -> Option<OutcomeCause> {
        match self {
            Self::Servfail => Some(OutcomeCause::Servfail),
            Self::NoAddress => Some(OutcomeCause::NoAddress),
            Self::FailingEndpoints => Some(OutcomeCause::FailingEndpoints),
            Self::NoLeader => Some(OutcomeCause::NoLeader),
            Self::Fallback => Some(OutcomeCause::Fallback),
            Self::FailingRequests => Some(OutcomeCause::FailingRequests),
            Self::Served => None,
        }
    }

    /// Returns the words that follow "clients get".
    pub(crate) fn describe(self) -> &'static str {
        match self {
            Self::Servfail => "SERVFAIL",
            Self::NoAddress => "no address",
            Self::FailingEndpoints => "failing endpoints",
            Self::NoLeader => "a server that is not the leader",
            Self::Fallback => "the fallback",
            Self::FailingRequests => "server errors",
            Self::Served => "working endpoints",
        }
    }
}
