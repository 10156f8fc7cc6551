//! Emergency changes: drains, forced states and weights that nodes serve although no quorum has committed them.

use crate::{ReadLabel, RevisionText};
use gslb_model::moment::utc;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The response to `GET /v1/emergency-changes`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct EmergencyReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The current time on the queried node, in ms since 1970.
    pub now_ms: u64,
    /// The uncommitted changes that the queried node has, followed by the dropped changes that are not acknowledged.
    pub changes: Vec<EmergencyLine>,
}

/// An emergency change that is not committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct EmergencyLine {
    /// The ID of the change.
    pub id: String,
    /// The state of the change: `active`, `expired`, `superseded`, `conflicting` (not served, but not dropped yet) or
    /// `dropped`.
    pub state: EmergencyState,
    /// A human-readable description of the change.
    pub change: String,
    /// The user who made the change. Empty on observers.
    pub actor: String,
    /// The reason that the user gave. Empty on observers.
    pub reason: String,
    /// The name of the node that accepted the change.
    pub node: String,
    /// The time of the change, in ms since 1970.
    pub at_ms: u64,
    /// The time at which the change expires, in ms since 1970. Absent if the change clears an override or a weight.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_ms: Option<u64>,
    /// The reason why the change is not served. Present only if it is conflicting or dropped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conflict: Option<String>,
}

impl EmergencyLine {
    /// Describes the change, its author, its time and its reason.
    pub fn describe(&self) -> String {
        let Self { change, actor, reason, at_ms, .. } = self;
        match actor.is_empty() {
            true => format!("{change} (at {})", utc(*at_ms)),
            false => format!("{change} (by {actor} at {}: {reason})", utc(*at_ms)),
        }
    }

    pub fn is_active(&self) -> bool {
        self.state == EmergencyState::Active
    }

    pub fn is_dropped(&self) -> bool {
        self.state == EmergencyState::Dropped
    }
}

/// The nodes that serve an emergency change. This is also the response to `GET /v1/emergency-changes/{id}`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct EmergencyDelivery {
    /// The ID of the change.
    pub id: String,
    /// The names of the nodes that serve the change.
    pub serving: Vec<String>,
    /// The nodes that responded but do not serve the change, by name, each with the reason.
    pub behind: BTreeMap<String, String>,
    /// The names of the nodes that could not be reached. They receive the change once they are reachable.
    pub unreachable: Vec<String>,
}

impl EmergencyDelivery {
    /// Returns the lines that list the serving, lagging and unreachable nodes.
    pub fn describe(&self) -> Vec<String> {
        let list = |label: &str, names: &[String]| {
            (!names.is_empty()).then(|| format!("{label} {}", names.join(", ")))
        };
        let mut lines = Vec::from_iter(list("served by", &self.serving));
        let behind = self.behind.iter();
        lines.extend(behind.map(|(name, reason)| format!("not served by {name}: {reason}")));
        lines.extend(list("unreachable, may give other answers:", &self.unreachable));
        lines
    }
}

string_enum! {
    /// The state of an emergency change that is not committed.
    pub enum EmergencyState {
        Active = "active",
        Expired = "expired",
        Superseded = "superseded",
        Conflicting = "conflicting",
        Dropped = "dropped",
    }
}
