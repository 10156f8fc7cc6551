//! The zones that the nodes have.

use crate::{ReadLabel, revision};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

/// The answer to `GET /v1/zones`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZonesReply {
    /// The agreed state that this was read from.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    pub zones: Vec<ZoneLine>,
}

/// One zone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneLine {
    pub zone: String,
    /// The one that is answered; none: the zone is not.
    pub serial: Option<u32>,
    pub is_signed: bool,
    /// The hosts of its NS records, with the addresses that it has for them.
    pub name_servers: BTreeMap<String, Vec<IpAddr>>,
    /// None: its records are in the traffic file.
    pub primary: Option<PrimaryLine>,
}

/// Where a secondary zone comes from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PrimaryLine {
    pub addresses: Vec<SocketAddr>,
    pub is_catalog: bool,
    /// The catalog zone that lists it.
    pub listed_by: Option<String>,
    /// The primary's serial at the last transfer; none: there was none, or the zone has expired.
    pub serial: Option<u32>,
    pub transferred_ms: Option<u64>,
    /// Why the last refresh failed.
    pub failure: Option<String>,
    /// When it expires if refreshes go on failing.
    pub expires_ms: Option<u64>,
}
