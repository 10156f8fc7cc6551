//! The list of zones that the nodes serve, and the export of a secondary zone.

use crate::{Consistency, ReadLabel, RevisionText};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

/// The response to `GET /v1/zones`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ZonesReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    pub zones: Vec<ZoneLine>,
}

/// The status of a zone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ZoneLine {
    pub zone: String,
    /// The SOA serial that the nodes serve; null if the zone is not served.
    pub serial: Option<u32>,
    pub is_signed: bool,
    /// The hosts in the zone's NS records, each with the addresses that the zone contains for it.
    pub name_servers: BTreeMap<String, Vec<IpAddr>>,
    /// The source of a secondary zone; null if the zone's records are in the traffic file.
    pub primary: Option<PrimaryLine>,
}

/// The primary servers and transfer status of a secondary zone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PrimaryLine {
    pub addresses: Vec<SocketAddr>,
    pub is_catalog: bool,
    /// The catalog zone that lists this zone; null if there is none.
    pub listed_by: Option<String>,
    /// The primary's serial at the last transfer; null if the zone has never been transferred or has expired.
    pub serial: Option<u32>,
    pub transferred_ms: Option<u64>,
    /// The error of the last refresh; null if that refresh did not fail.
    pub failure: Option<String>,
    /// The time at which the zone expires if refreshes keep failing, in ms since 1970.
    pub expires_ms: Option<u64>,
    /// A newer version that is not served until an operator accepts it. Absent if no transfer is held.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held: Option<HeldLine>,
}

/// A held zone transfer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct HeldLine {
    /// The primary's serial of the held version.
    pub serial: u32,
    /// The time at which the hold began, in ms since 1970.
    pub since_ms: u64,
    /// A description of the zones or answers that the held version would remove.
    pub removes: String,
}

/// The parameters of `GET /v1/zones/export`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ZoneExportParams {
    /// The secondary zone or catalog.
    pub zone: String,
    /// The consistency level of the read.
    #[serde(default)]
    pub consistency: Consistency,
}

/// The response to `GET /v1/zones/export`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ZoneExport {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    pub zone: String,
    /// The primary's serial of this copy.
    pub serial: u32,
    /// Whether the zone has expired, so that the nodes no longer serve this copy.
    pub is_expired: bool,
    /// The zone file. Records below a DNAME record, and records that steered names replace, are comments.
    pub text: String,
    /// The records that steered names replace, in zone file syntax.
    pub replaced: String,
}
