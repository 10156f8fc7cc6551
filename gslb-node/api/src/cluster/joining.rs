//! Invites, and the requests and responses with which a node joins the cluster.

use crate::{ReadLabel, RevisionText, TimerProfile};
use gslb_state::KnownNode;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The response to `POST /v1/invites`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Invited {
    /// The revision at which the invite was committed.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    /// The cluster's name.
    pub cluster: String,
    /// The cluster's unique ID.
    pub cluster_uuid: String,
    /// The expiry time of the invite, in ms since 1970.
    pub expires_ms: u64,
    /// The API addresses of the members.
    pub members: Vec<String>,
}

/// The response to `GET /v1/invites`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct InvitesReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The time of the last committed change, in ms since 1970.
    pub time_ms: u64,
    /// The expiry time of the key with which the nodes sign certificates, in seconds since 1970; null if there is no
    /// such key.
    pub issuer_ends_s: Option<u64>,
    /// All invites, sorted by node name.
    pub invites: Vec<InviteLine>,
}

/// An invite, without the hash of its token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct InviteLine {
    /// The name of the invited node.
    pub name: String,
    /// The Raft address at which the other nodes will reach the invited node.
    pub raft: String,
    /// The API address of the invited node.
    pub api: String,
    /// The user who created the invite.
    pub by: String,
    /// The expiry time of the invite, in ms since 1970.
    pub expires_ms: u64,
    /// The ID of the node that joined with this invite; null if the invite is unused.
    pub spent_by: Option<u64>,
}

/// The body of `PUT /v1/issuer`, which installs the key with which the nodes sign node certificates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct IssuerRequest {
    /// The issuing key, encrypted with the cluster key, in hexadecimal.
    pub sealed: String,
    /// The expiry time of the issuing key's certificate, in seconds since 1970.
    pub ends_s: u64,
    /// A new cluster key, encrypted with the previous one, in hexadecimal. Set this field if `sealed` is encrypted with
    /// the new key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_cluster_key: Option<String>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

/// The body of `POST /join`, sent by a new node whose only credential is its invite token.
#[derive(Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct JoinRequest {
    /// The full text of the invite token.
    pub token: String,
    /// The certificate signing request, in PEM format.
    pub request: String,
}

/// The response to `POST /join`. It contains the cluster key, so it must be kept secret.
#[derive(Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct JoinReply {
    /// The cluster's name.
    pub cluster: String,
    /// The cluster's unique ID.
    pub cluster_uuid: String,
    /// The ID of the new node.
    pub node_id: u64,
    /// The name of the new node.
    pub name: String,
    /// The Raft address at which the other nodes will reach the new node.
    pub raft: String,
    /// The API address of the new node.
    pub api: String,
    /// The CA certificates of the cluster, in PEM format.
    pub authorities: String,
    /// The new node's certificate chain, in PEM format.
    pub certificate: String,
    /// The key that encrypts the cluster's secrets, in hexadecimal.
    pub cluster_key: String,
    /// The members of the cluster, including the new node.
    pub members: Vec<KnownNode>,
    /// The Raft timers of the responding node.
    pub timers: TimerProfile,
    /// Whether the new node is a witness, a member that only votes. Absent if it is not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub witness: bool,
}

/// The body of `POST /v1/certificate`, with which a node requests a new certificate from another node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct CertificateRequest {
    /// The certificate signing request, in PEM format.
    pub request: String,
}

/// The response to `POST /v1/certificate`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct CertificateReply {
    /// The new certificate chain, in PEM format.
    pub certificate: String,
}
