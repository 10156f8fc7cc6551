//! Invites a new node, or revokes an invite.

use super::node::check_addresses;
use crate::changes::{RequestContext, Result, duration, sha256};
use gslb_state::command::{InviteWitness, PutInvite, RemoveInvite};
use gslb_state::{Command, NodeRecord};
use serde::{Deserialize, Serialize};

/// A request to invite a node, which can then join with a one-time token. Only the hash of the token is sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct InviteRequest {
    /// The unique name of the node.
    pub name: String,
    /// The Raft address at which the other nodes will reach the new node, as `host:port`.
    pub raft: String,
    /// The API address of the new node, as `host:port`.
    pub api: String,
    /// Whether the node joins as a witness, a member that only votes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub witness: bool,
    /// The SHA-256 of the full token text, in hexadecimal.
    pub sha256: String,
    /// The lifetime of the invite, such as `1h`.
    #[serde(rename = "for")]
    pub lasts: String,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl InviteRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        check_addresses(&self.raft, &self.api)?;
        let (sha256, for_ms) = (sha256(&self.sha256)?, duration("for", &self.lasts)?);
        let Self { name, raft, api, witness, reason, .. } = self;
        let record = NodeRecord { name, raft, api };
        let invite = PutInvite { record, sha256, for_ms, reason };
        Ok(if witness {
            Command::InviteWitness(InviteWitness { invite })
        } else {
            Command::PutInvite(invite)
        })
    }
}

/// A request to revoke an invite.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveInviteRequest {
    /// The name of the invited node.
    pub node: String,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl RemoveInviteRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let Self { node: name, reason } = self;
        Ok(Command::RemoveInvite(RemoveInvite { name, reason }))
    }
}
