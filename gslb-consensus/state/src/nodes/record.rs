//! The records of members, of nodes that have yet to join, and of observers (nodes outside Raft that follow the feed).

use crate::State;
use crate::command::change::or_none;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRecord {
    /// The node's unique, human-readable name.
    pub name: String,
    /// Raft address at which other nodes reach the node, as `host:port`.
    pub raft: String,
    /// Address at which operators and other nodes reach the node's API, as `host:port`.
    pub api: String,
}

impl State {
    /// Describes a node or observer for the audit trail. Returns "none" if it does not exist.
    pub(crate) fn describe_node(&self, id: u64) -> String {
        let node = self.nodes.get(&id);
        let kind = if self.is_witness(id) { "witness" } else { "node" };
        let node = node.map(|record| {
            format!("{kind} {id} {}, raft {}, api {}", record.name, record.raft, record.api)
        });
        let observer = || {
            let record = self.observers.get(&id)?;
            Some(format!("observer {id} {}, feed {}, api {}", record.name, record.feed, record.api))
        };
        or_none(node.or_else(observer))
    }
}

/// The identity and addresses of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct KnownNode {
    /// The node ID.
    pub id: u64,
    /// The node name.
    pub name: String,
    /// Raft address at which other nodes reach the node, as `host:port`.
    pub raft: String,
    /// Address at which operators reach the node's API, as `host:port`.
    pub api: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObserverRecord {
    /// The observer's name, unique among all nodes.
    pub name: String,
    /// Address at which other observers can follow this observer's feed, as `host:port`.
    pub feed: String,
    /// Address at which operators reach the observer's API, as `host:port`.
    pub api: String,
}
