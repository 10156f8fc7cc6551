//! The record of a node before it is a member.

use serde::{Deserialize, Serialize};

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
