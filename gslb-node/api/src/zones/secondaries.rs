//! Secondary servers that take zones from the nodes.

use crate::{ReadLabel, revision};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// The answer to `GET /v1/secondaries`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecondariesReply {
    /// The agreed state that this was read from.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    pub secondaries: Vec<SecondaryLine>,
    /// The last transfer of each zone to each address, as far as nodes that run remember it.
    pub transfers: Vec<TransferLine>,
    /// The serial that each zone has now.
    pub serials: BTreeMap<String, u32>,
}

/// One secondary, with the fields that it was added with.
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

/// A transfer that a node sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferLine {
    pub secondary: String,
    pub zone: String,
    pub address: IpAddr,
    pub serial: u32,
    pub node: String,
    pub at_ms: u64,
}
