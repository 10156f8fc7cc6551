//! The record of all requests with their outcomes, and of the states that the nodes have published.

use super::change::{Change, Credential};
use gslb_state::emergency::EmergencyId;
use gslb_state::{AuditEntry, State};
use std::collections::{BTreeMap, BTreeSet};

/// The start of every tag.
pub(super) const TAG_PREFIX: &str = "change-";

/// The IDs of the takeovers that led to a state, oldest first.
pub(super) type Branch = Vec<u64>;

pub(super) fn branch_of(state: &State) -> Branch {
    state.takeovers.records.iter().map(|takeover| takeover.id.0).collect()
}

/// Returns the number of the request with this reason or actor. A node removal has no reason, so its tag is the actor.
pub(super) fn request_number(reason: &str, actor: &str) -> Option<usize> {
    [reason, actor].iter().find_map(|text| text.strip_prefix(TAG_PREFIX)?.parse().ok())
}

/// Returns the audit records of requests with the requests' numbers, oldest first.
pub(super) fn audited(state: &State) -> impl Iterator<Item = (usize, &AuditEntry)> {
    let entries = state.audit.entries.iter();
    entries.filter_map(|entry| Some((request_number(&entry.reason, &entry.actor)?, &**entry)))
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// No reply has arrived, or the reply leaves the outcome open.
    Unknown,
    /// The reply promises that the request had no effect.
    Refused,
    Committed,
    Emergency(Acceptance),
}

/// The circumstances in which a node accepted an emergency change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Acceptance {
    pub(super) id: EmergencyId,
    pub(super) revision: gslb_state::Revision,
    /// The time of the request, in simulated ms.
    pub(super) at_ms: u64,
    /// The numbers of the requests in the node's committed state.
    pub(super) committed: BTreeSet<usize>,
}

#[derive(Clone, Debug)]
pub(super) struct Request {
    /// The position in the ledger.
    pub(super) number: usize,
    pub(super) node: u64,
    pub(super) change: Change,
    pub(super) author: Option<Credential>,
    pub(super) is_emergency: bool,
    pub(super) outcome: Outcome,
    /// The branches on which the node was during the request.
    pub(super) branches: BTreeSet<Branch>,
    /// The members that have had the change in their state, or among their emergency changes.
    pub(super) holders: BTreeSet<u64>,
}

impl Request {
    pub(super) fn tag(&self) -> String {
        format!("{TAG_PREFIX}{}", self.number)
    }

    pub(super) fn is_confirmed(&self) -> bool {
        matches!(self.outcome, Outcome::Committed | Outcome::Emergency(_))
    }

    pub(super) fn may_have_effect(&self) -> bool {
        self.outcome != Outcome::Refused
    }

    pub(super) fn is_in_effect(&self, state: &State) -> bool {
        self.change.is_in_effect(&self.tag(), state)
    }

    pub(super) fn describe(&self) -> String {
        format!("{} ({:?} on node {}, {:?})", self.tag(), self.change, self.node, self.outcome)
    }
}

#[derive(Default)]
pub(super) struct Ledger {
    pub(super) requests: Vec<Request>,
    /// For each branch, the time at which a node first published each request, in simulated ms.
    pub(super) branches: BTreeMap<Branch, BTreeMap<usize, u64>>,
    /// The highest SOA serial that each node has published.
    pub(super) serials: BTreeMap<u64, u32>,
    pub(super) has_conflict: bool,
}
