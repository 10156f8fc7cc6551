//! Parts of a node's report: pending large changes, certificates and the observer feed.

use crate::{NodeReport, RevisionText};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The progress of a node that has not activated a large change yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PendingChange {
    /// The latest revision whose health states, drains and weights the node already uses in its answers.
    #[serde(with = "RevisionText")]
    pub traffic_served: Revision,
    /// The parts of the state, such as the traffic file or the DNSSEC keys, that the node has given up building. The
    /// latest version of each has crashed the node twice, so the node serves the last working version.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub failed: BTreeSet<ServingPart>,
}

/// A part of the state that a node builds in the background.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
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

/// The expiry times and reload errors of a node's certificates. A time of 0 means unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct CertificateReport {
    /// The expiry time of the node's certificate, in seconds since 1970.
    pub ends_s: i64,
    /// The latest expiry time among the trusted CA certificates, in seconds since 1970.
    pub authority_ends_s: i64,
    /// The reason why the current certificate files were rejected and the previous ones remain in use; null if they
    /// were accepted.
    pub refused: Option<String>,
    /// The certificate for DNS over TLS; null if the node has none.
    pub dns: Option<DnsCertificateReport>,
    /// Whether the node renews its certificate itself, with the issuer key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub renews: bool,
    /// The expiry time of the client certificate for probes, in seconds since 1970. Absent if the node has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probe_ends_s: Option<i64>,
    /// The latest expiry time of the CAs in `[outbound]`, in seconds since 1970. Absent if the node has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outbound_ca_ends_s: Option<i64>,
}

/// The expiry time and reload error of the certificate for DNS over TLS.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DnsCertificateReport {
    /// The expiry time of the certificate, in seconds since 1970.
    pub ends_s: i64,
    /// The reason why the current certificate files were rejected and the previous ones remain in use; null if they
    /// were accepted.
    pub refused: Option<String>,
}

/// An observer's report on the feed from which it receives the state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FeedLine {
    /// The address of the upstream node; null if the observer is not connected.
    pub upstream: Option<String>,
    /// The names of the nodes through which the feed last passed, starting with a member.
    pub path: Vec<String>,
    /// The error of the last attempt to follow an upstream node; null if there is none.
    pub failed: Option<String>,
    /// The number of resyncs. The observer requests the full state again whenever an update does not match its state.
    pub resyncs: u64,
    /// The time since the last resync, in ms; null if there was none.
    pub resynced_ms_ago: Option<u64>,
    /// The identifier of the GeoIP data that the upstream node uses.
    pub places: Option<String>,
}

/// An entry in the response to `GET /v1/observers`, with which members exchange the reports of observers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ObserverLine {
    pub heard_ms_ago: u64,
    pub report: NodeReport,
}
