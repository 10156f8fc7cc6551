//! Secondary servers that transfer zones from the nodes.

use crate::{ReadLabel, revision};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// The response to `GET /v1/secondaries`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecondariesReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    pub secondaries: Vec<SecondaryLine>,
    /// The last transfer of each zone to each address. Only transfers that running nodes have recorded are listed.
    pub transfers: Vec<TransferLine>,
    /// The current serial of each zone.
    pub serials: BTreeMap<String, u32>,
}

/// A secondary server, with the settings that it was added with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecondaryLine {
    pub name: String,
    pub zones: Vec<String>,
    pub key: Option<String>,
    pub from: Vec<String>,
    pub notify: Vec<String>,
    pub place: Option<String>,
    pub without_steered: bool,
    pub tls_only: bool,
}

/// A zone transfer that a node sent to a secondary server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferLine {
    pub secondary: String,
    pub zone: String,
    pub address: IpAddr,
    pub serial: u32,
    pub node: String,
    pub at_ms: u64,
}
