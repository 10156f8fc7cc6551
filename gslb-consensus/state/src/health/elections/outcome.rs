//! The result of a health check. It has no default, because a result that nobody has measured must never elect a leader.
//!
//! Stored votes express a leader by the absence of [`VoteCause::Standby`]. Only this file converts between the two.

use crate::served::Failure;
use crate::{Degradation, DownCause, State, Vote, VoteCause};
use gslb_model::EndpointId;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckOutcome {
    /// The endpoint works, possibly with a degradation. In an election, this says nothing about leading.
    Works(Option<Degradation>),
    /// The endpoint passes the check that only a leader passes.
    Leads,
    /// The endpoint replies, but does not pass the check that only a leader passes.
    Standby,
    /// The check fails. The cause is set if the endpoint is unreachable.
    Fails(Failure, Option<DownCause>),
}

impl CheckOutcome {
    pub fn failure(self) -> Option<Failure> {
        match self {
            Self::Fails(failure, _) => Some(failure),
            Self::Works(_) | Self::Leads | Self::Standby => None,
        }
    }
}

/// Returns whether a node finds that an endpoint passes as the leader. A standby is voted up, but does not pass.
pub(super) fn is_passing_vote(vote: &Vote) -> bool {
    vote.up && vote.degraded != Some(VoteCause::Standby)
}

impl State {
    /// Returns the outcome of a measured verdict or vote that finds an endpoint up, with this cause.
    pub fn outcome_if_up(&self, id: &EndpointId, cause: Option<VoteCause>) -> CheckOutcome {
        let degraded = cause.and_then(VoteCause::degradation);
        match cause {
            Some(VoteCause::Standby) => CheckOutcome::Standby,
            Some(VoteCause::Degraded(Degradation::NoVerdict)) => CheckOutcome::Works(degraded),
            _ if self.takes_part_in_election(id) => CheckOutcome::Leads,
            _ => CheckOutcome::Works(degraded),
        }
    }

    /// Returns the cause with which a vote stores an outcome. In an election, only `Leads` gives a passing vote.
    pub fn degradation_in_vote(&self, id: &EndpointId, outcome: CheckOutcome) -> Option<VoteCause> {
        match outcome {
            CheckOutcome::Leads => None,
            CheckOutcome::Standby => Some(VoteCause::Standby),
            CheckOutcome::Works(Some(Degradation::NoVerdict)) => {
                Some(Degradation::NoVerdict.into())
            }
            CheckOutcome::Works(_) if self.takes_part_in_election(id) => Some(VoteCause::Standby),
            CheckOutcome::Works(degradation) => degradation.map(VoteCause::from),
            CheckOutcome::Fails(_, cause) => cause.map(VoteCause::Down),
        }
    }
}
