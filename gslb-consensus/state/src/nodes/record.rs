//! The records of members, of nodes that have yet to join, and of observers (nodes outside Raft that follow the feed).

use crate::State;
use crate::command::change::or_none;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRecord {
    /// Its name, unique, for people.
    pub name: String,
    /// Where the other nodes reach it, `host:port`.
    pub raft: String,
    /// Where operators and other nodes reach its API, `host:port`.
    pub api: String,
}

impl State {
    /// A node or an observer in words, or that there is none.
    pub(crate) fn node_told(&self, id: u64) -> String {
        let node = self.nodes.get(&id);
        let node =
            node.map(|of| format!("node {id} {}, raft {}, api {}", of.name, of.raft, of.api));
        let observer = || {
            let of = self.observers.get(&id)?;
            Some(format!("observer {id} {}, feed {}, api {}", of.name, of.feed, of.api))
        };
        or_none(node.or_else(observer))
    }
}

/// A node, and where it is to be found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownNode {
    /// Its number.
    pub id: u64,
    /// Its name.
    pub name: String,
    /// Where the other nodes reach it, `host:port`.
    pub raft: String,
    /// Where operators reach its API, `host:port`.
    pub api: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObserverRecord {
    /// Its name, unique among all nodes.
    pub name: String,
    /// Where other observers may follow it, `host:port`.
    pub feed: String,
    /// Where operators reach its API, `host:port`.
    pub api: String,
}
