//! The results of a request for an emergency change.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use gslb_state::emergency::EmergencyChange;
use gslb_state::{Reply, ServedState};

/// An emergency change that has passed the checks, with the served states before and after it.
#[derive(Clone, Debug)]
pub struct EmergencyPlan {
    pub change: Arc<EmergencyChange>,
    pub before: ServedState,
    pub after: ServedState,
}

/// An accepted emergency change, and the nodes that serve it.
#[derive(Clone, Debug)]
pub struct EmergencyReceipt {
    pub plan: EmergencyPlan,
    /// The members that answer queries, followed by the observers.
    pub nodes: Vec<NodeDelivery>,
    /// Whether some node has the change on its disk.
    pub is_stored: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeDelivery {
    pub id: u64,
    pub name: String,
    pub delivery: Delivery,
    pub is_stored: bool,
}

/// The progress of one emergency change on one node. The order of the variants is part of the wire format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Delivery {
    /// The node's DNS answers reflect the change.
    Serving,
    /// The node was reached, but its answers do not reflect the change, for this reason.
    NotServing(String),
    /// The node was not reached, for this reason. It receives the change later.
    Unreachable(String),
}

/// The reason why an emergency change was not made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EmergencyError {
    Refused(Reply),
    /// This node is an observer, which has no users or safety rules to check. `members` lists the members' APIs.
    Observer {
        members: Vec<String>,
    },
    Storage(String),
}

impl fmt::Display for EmergencyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(Reply::Refused { message, .. }) => f.write_str(message),
            Self::Refused(Reply::Done { .. }) => f.write_str("the emergency change was refused"),
            Self::Observer { members } => {
                write!(f, "this node is an observer: changes go to {}", members.join(", "))
            }
            Self::Storage(reason) => write!(f, "the emergency change was not stored: {reason}"),
        }
    }
}

impl std::error::Error for EmergencyError {}
