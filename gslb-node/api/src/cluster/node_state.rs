//! Parts of a node's report: a revision that is not yet served in full, the certificate and the feed.

use crate::{NodeReport, revision};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The progress of a node that has not activated a large change yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingChange {
    /// The revision up to which it serves health, drains and weights.
    #[serde(with = "revision")]
    pub traffic_served: Revision,
    /// The parts whose latest version has killed the node twice. It serves their last versions that worked.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub failed: BTreeSet<ServingPart>,
}

/// A part of the state that a node builds in the background.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ServingPart {
    /// The traffic file.
    Configuration,
    /// The DNSSEC keys.
    Keys,
    /// The GeoIP files that were rolled out.
    Geoip,
    /// The table of measured latency.
    Latency,
    /// Dynamic records and the records of secondary zones.
    Records,
}

/// Until when a node's certificates are valid, and what became of their files; zeros: not known.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateReport {
    /// When its own ends, s since 1970.
    pub ends_s: i64,
    /// When the last of the authorities that it trusts ends, s since 1970.
    pub authority_ends_s: i64,
    /// Why what the files hold now was refused, while what was before is used.
    pub refused: Option<String>,
    /// That for DNS over TLS; none: the node has none.
    #[serde(default)]
    pub dns: Option<DnsCertificateReport>,
}

/// The same of the certificate for DNS over TLS.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DnsCertificateReport {
    /// When it ends, s since 1970.
    pub ends_s: i64,
    /// Why what the files hold now was refused, while what was before is used.
    pub refused: Option<String>,
}

/// What an observer says of the feed that it follows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedLine {
    /// Where the node is that it follows; none: nobody is followed.
    pub upstream: Option<String>,
    /// The names of the nodes that the feed came through last, a member first.
    pub path: Vec<String>,
    /// Why the last node that was tried is not followed.
    pub failed: Option<String>,
    /// How often it asked for the whole state anew, for what came did not fit.
    pub resyncs: u64,
    /// How long ago that was last; none: never, or its version does not tell.
    pub resynced_ms_ago: Option<u64>,
    /// The id of the place data that the node decides by which feeds it.
    pub places: Option<String>,
}

/// One line of the answer to `GET /v1/observers`, which the members ask each other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObserverLine {
    pub heard_ms_ago: u64,
    pub report: NodeReport,
}
