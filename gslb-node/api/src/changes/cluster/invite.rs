//! Invites a new node, or takes an invite back.

use super::node::check_addresses;
use crate::changes::{Asked, Result, duration, sha256};
use gslb_state::command::{PutInvite, RemoveInvite};
use gslb_state::{Command, NodeRecord};
use serde::{Deserialize, Serialize};

/// A node that may join once, by a token of which only the hash is sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct InviteRequest {
    /// The name of the node, unique.
    pub name: String,
    /// Where the other nodes will reach it, `host:port`.
    pub raft: String,
    /// Where operators will reach its API, `host:port`.
    pub api: String,
    /// SHA-256 of the token's whole text, in hexadecimal.
    pub sha256: String,
    /// For how long, as `1h`.
    #[serde(rename = "for")]
    pub lasts: String,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

impl InviteRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Command> {
        check_addresses(&self.raft, &self.api)?;
        let (sha256, for_ms) = (sha256(&self.sha256)?, duration("for", &self.lasts)?);
        let Self { name, raft, api, reason, .. } = self;
        let record = NodeRecord { name, raft, api };
        Ok(Command::PutInvite(PutInvite { record, sha256, for_ms, reason }))
    }
}

/// The invite that is to be taken back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveInviteRequest {
    /// The name of the node.
    pub node: String,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

impl RemoveInviteRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Command> {
        let Self { node: name, reason } = self;
        Ok(Command::RemoveInvite(RemoveInvite { name, reason }))
    }
}
