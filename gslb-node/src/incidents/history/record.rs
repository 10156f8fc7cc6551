//! The records of the history. Their JSON form is stored, so fields and variants can only be added.

use crate::incidents::tracking::Phase;
use crate::outcomes::conditions::{Condition, Conditions};
use gslb_model::{AppId, DnsName, EndpointId, PoolId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ops::Not;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) at_ms: u64,
    pub(crate) fact: Fact,
    /// Whether the node had no quorum. Other nodes may then have given other answers.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub(crate) alone: bool,
    /// Present if the record is the last of several changes, and replaces the earlier ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) flapping: Option<Flapping>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Fact {
    /// The conditions of all names. It starts each day and each recorded period, so that older days can be deleted.
    Baseline(Conditions),
    /// A new condition of a name. `None` if the name was removed.
    Name {
        name: DnsName,
        condition: Option<Condition>,
        why: String,
        failover: Option<Failover>,
    },
    Endpoint {
        id: EndpointId,
        pool: PoolId,
        app: Option<AppId>,
        is_failing: bool,
        error: String,
    },
    Incident {
        id: String,
        phase: Phase,
        started_ms: u64,
        text: String,
        scope: Scope,
    },
    /// A change from the audit trail, or one that the nodes have observed.
    Change {
        text: String,
        reason: String,
        scope: Scope,
        /// Whether a pool has a new leader. Earlier versions ignore this field, but would drop an unknown variant.
        #[serde(default, skip_serializing_if = "Not::not")]
        is_new_leader: bool,
    },
    /// The start of a drill.
    Drill {
        text: String,
        reason: String,
        scope: Scope,
    },
}

/// A move of clients away from a failed region or pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Failover {
    /// The time since the first bad probe, or the mean of these times in a summary.
    /// `None` if this node does not probe the endpoints.
    pub(crate) took_ms: Option<u64>,
}

/// The objects that a record concerns. A pool includes the names that use it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Scope {
    pub(crate) pools: BTreeSet<PoolId>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) names: BTreeSet<DnsName>,
}

impl Scope {
    pub(super) fn is_empty(&self) -> bool {
        self.pools.is_empty() && self.names.is_empty()
    }

    pub(super) fn includes(&self, name: &DnsName, condition: &Condition) -> bool {
        self.names.contains(name) || !self.pools.is_disjoint(&condition.pools)
    }
}

/// A summary of frequent changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Flapping {
    /// The time of the first change.
    pub(crate) since_ms: u64,
    pub(crate) changes: u64,
    /// The number of failovers of a name, or of starts of an incident.
    pub(crate) failures: u64,
    /// The time between the first and the last change in which the subject failed, in ms. For a name, only its answers
    /// count.
    pub(crate) failed_ms: u64,
    /// The further time in which a name was harmed although its answers were healthy, in ms.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) other_harm_ms: u64,
}

fn is_zero(ms: &u64) -> bool {
    *ms == 0
}

impl Fact {
    /// Returns a change that is not a new leader.
    pub(super) fn change(text: String, reason: String, scope: Scope) -> Self {
        Self::Change { text, reason, scope, is_new_leader: false }
    }

    /// Returns whether a name is harmed from this record on.
    pub(super) fn is_harm(&self) -> bool {
        matches!(self, Self::Name { condition: Some(condition), .. } if condition.effect().is_harm())
    }

    /// Returns whether the subject fails from this record on.
    pub(super) fn is_failed(&self) -> bool {
        match self {
            Self::Name { condition, .. } => {
                condition.as_ref().is_some_and(|condition| !condition.state.is_healthy())
            }
            Self::Endpoint { is_failing, .. } => *is_failing,
            Self::Incident { phase, .. } => *phase != Phase::Resolved,
            _ => false,
        }
    }
}
