//! Invites and the node certificates that were granted.

use crate::command::change::or_none;
use crate::expiry::Expired;
use crate::formats::optional;
use crate::{NodeRecord, State};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Joining {
    /// The CA key with which nodes sign node certificates. `None` if they cannot sign any.
    pub issuer: Option<SealedIssuer>,
    /// Invites by the name of the invited node.
    pub invites: BTreeMap<String, Invite>,
    /// The newest certificate that was granted to each node, by node ID.
    pub granted: BTreeMap<u64, Granted>,
}

/// The CA key that signs node certificates, encrypted with the cluster key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedIssuer {
    /// The encrypted key, which can be decrypted only with the cluster key.
    pub sealed: Vec<u8>,
    /// Expiry of the signing key's CA certificate, in seconds since 1970.
    pub ends_s: u64,
}

impl SealedIssuer {
    /// Returns a number that identifies the key, taken from the authentication tag of its ciphertext.
    pub fn id(&self) -> u64 {
        self.sealed.last_chunk().map_or(self.ends_s, |tag| u64::from_be_bytes(*tag))
    }
}

/// A single-use invite that lets one node join.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invite {
    pub record: NodeRecord,
    /// SHA-256 hash of the whole token string.
    pub sha256: [u8; 32],
    pub by: String,
    /// Expiry in cluster time (ms since 1970).
    pub expires_ms: u64,
    pub spent: Option<Spent>,
    /// Whether the node joins as a witness.
    #[serde(with = "optional")]
    pub is_witness: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spent {
    pub node: u64,
    /// SHA-256 hash of the node's public key. The node may retry with the same key if the reply was lost.
    pub key: [u8; 32],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Granted {
    /// SHA-256 of the public key.
    pub key: [u8; 32],
    /// Start of validity in cluster time (ms since 1970).
    pub from_ms: u64,
    /// End of validity in cluster time (ms since 1970).
    pub ends_ms: u64,
}

impl State {
    pub(crate) fn next_invite_expiry(&self) -> Option<u64> {
        self.joining.invites.values().map(|invite| invite.expires_ms).min()
    }

    /// Removes expired invites. Returns those that were never used, for the audit trail.
    pub(crate) fn expire_invites(&mut self) -> Vec<Expired> {
        let now = self.time_ms;
        if self.next_invite_expiry().is_none_or(|at| at > now) {
            return Vec::new();
        }
        let ended = self.joining.invites.iter().filter(|(_, invite)| invite.expires_ms <= now);
        let unspent = ended.filter(|(_, invite)| invite.spent.is_none());
        let describe = |(name, _): (&String, &Invite)| {
            Expired::removed(format!("invite of node {name}"), self.describe_invite(name))
        };
        let ended = unspent.map(describe).collect();
        Arc::make_mut(&mut self.joining).invites.retain(|_, invite| invite.expires_ms > now);
        ended
    }

    /// Describes an invite for the audit trail, without its hash. Returns "none" if it does not exist.
    pub(crate) fn describe_invite(&self, name: &str) -> String {
        let describe = |invite: &Invite| match invite.spent {
            Some(spent) => format!("spent by node {}", spent.node),
            None => {
                let (at, NodeRecord { raft, api, .. }) = (invite.expires_ms, &invite.record);
                format!("waits until {at} ms, raft {raft}, api {api}")
            }
        };
        or_none(self.joining.invites.get(name).map(describe))
    }
}
