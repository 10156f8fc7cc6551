//! Ranks the failures of one address family while every check of a name fails.
//!
//! A candidate that still replies may only have a broken check, but one that refuses, is silent or was stopped
//! serves nobody. The clients therefore get the former, whatever the order of the policy and the age of the failures.

use crate::compile::candidates::candidate::Candidate;
use gslb_state::EndpointState;
use gslb_state::health::FailureKind;

/// Returns whether a family has failures with and without a reply. Replies alone are no reason to move a client.
pub(super) fn outrank_a_failure(family: &[&mut Candidate<'_>]) -> bool {
    family.iter().any(|candidate| has_failure(candidate, FailureKind::Reply))
        && family.iter().any(|candidate| has_failure(candidate, FailureKind::NoReply))
}

/// Returns whether the brake keeps a candidate in the answers although it does not reply.
pub(super) fn is_held_without_reply(candidate: &Candidate<'_>) -> bool {
    candidate.is_held() && has_failure(candidate, FailureKind::NoReply)
}

/// Returns whether a candidate is down, but still replies.
pub(super) fn is_down_but_replies(candidate: &Candidate<'_>) -> bool {
    !candidate.is_up() && has_failure(candidate, FailureKind::Reply)
}

/// Returns whether a candidate has this kind of failure, clients could get it, and nobody has taken it out.
fn has_failure(candidate: &Candidate<'_>, kind: FailureKind) -> bool {
    let facts = candidate.facts();
    facts.failure == Some(kind) && facts.is_offered && facts.grade.state <= EndpointState::Sick
}
