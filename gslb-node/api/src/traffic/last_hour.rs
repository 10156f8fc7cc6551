//! The queries and response times of a name or an app in the last hour.

use gslb_model::{AppId, DnsName, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The parameters of `GET /v1/last-hour`. At most one is allowed. Without any, the response has the queries of all
/// steered names, and no probes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct LastHourParams {
    /// A steered name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<DnsName>,
    /// An app, whose names and pools are combined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
}

/// The response to `GET /v1/last-hour`. Its lists have one entry for each of 60 minutes, and end with the current one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LastHourReply {
    /// The start of the first minute, in seconds since 1970.
    pub from_s: u64,
    /// Whether the queried node has had room for all names and pools in this hour.
    pub complete: bool,
    /// Whether a reachable member recorded the queries of each minute. The other minutes have the rate 0.
    pub recorded: Vec<bool>,
    /// The regions with queries or probes, by ID.
    pub regions: BTreeMap<RegionId, RegionHour>,
}

/// The last hour of a name or an app in one region.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RegionHour {
    /// The queries per second whose clients ended up in the region at the end of each minute, estimated from samples.
    pub queries: Vec<f32>,
    /// The probes of all reachable members in each minute. An entry is null if there was no probe.
    pub probes: Vec<Option<ProbeDigest>>,
}

/// Summarises several probes by the successful one that came closest to its limit, or else by the slowest one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ProbeDigest {
    /// The response time of that probe, in µs; 0 if no probe succeeded.
    pub rtt_us: u32,
    /// The response time above which that probe counts as slow, in ms; null if its monitor has no limit.
    pub slow_above_ms: Option<u16>,
    /// Whether any probe failed.
    pub failed: bool,
}

impl ProbeDigest {
    /// Returns the summary of the probes of both summaries.
    pub fn merged(self, other: Option<Self>) -> Self {
        let other = other.unwrap_or(self);
        let rank = |it: Self| (it.rtt_us > 0, it.share_of_limit(), it.rtt_us);
        let closest = if rank(other) > rank(self) { other } else { self };
        Self { failed: self.failed || other.failed, ..closest }
    }

    pub fn is_slow(self) -> bool {
        self.share_of_limit() > Some(1.0)
    }

    fn share_of_limit(self) -> Option<f64> {
        self.slow_above_ms.map(|ms| f64::from(self.rtt_us) / (f64::from(ms.max(1)) * 1_000.0))
    }
}
