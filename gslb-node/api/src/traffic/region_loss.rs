//! The forecast of what the loss of each region would do, now and over the next 24 hours.

use crate::AddressFamily;
use gslb_model::moment::utc;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The response to `GET /v1/region-loss`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RegionLossReply {
    /// The weakest case, as `GET /v1/status` reports it.
    pub summary: LossSummary,
    /// The loss of each region that is in service, weakest case first.
    pub regions: Vec<RegionLoss>,
    /// The regions that have no endpoint up. Each case assumes that they stay out of service.
    pub out_of_service: Vec<String>,
    /// The pools that have endpoints in only one region. Their names do not affect any verdict.
    pub single_region_pools: Vec<SingleRegionPool>,
}

impl RegionLossReply {
    /// Returns a reply with the verdict `unknown` and no cases.
    pub fn unknown(reason: LossUnknown, cause: &str, at_ms: u64) -> Self {
        let (verdict, unknown, cause) = (LossVerdict::Unknown, Some(reason), cause.to_owned());
        let summary = LossSummary { verdict, unknown, cause, at_ms, ..LossSummary::default() };
        Self { summary, ..Self::default() }
    }
}

/// Whether the cluster can lose any one region.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LossSummary {
    /// `yes` for the next 24 hours, `until` a predicted overload, `no` or `unknown`.
    pub verdict: LossVerdict,
    /// The time of the first predicted overload, in ms since 1970. Present only with the verdict `until`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_ms: Option<u64>,
    /// The region whose loss is the weakest case. Absent if no case was computed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// A human-readable description of the weakest case, or of the missing data.
    pub cause: String,
    /// The missing data: `pending`, `stale`, `not_member`, `no_quorum`, `no_regions`, `no_capacity`, `few_queries`,
    /// `missing_nodes` or `no_history`. Present only with the verdict `unknown`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown: Option<LossUnknown>,
    /// The number of pools that have endpoints in only one region.
    pub single_region_pools: usize,
    /// The time at which the forecast was computed, in ms since 1970.
    pub at_ms: u64,
}

/// The predicted effect of losing one region.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RegionLoss {
    /// The ID of the lost region.
    pub region: String,
    /// Whether the cluster can lose this region: `yes`, `until`, `no` or `unknown`.
    pub verdict: LossVerdict,
    /// The time of the first predicted overload, in ms since 1970. Present only with the verdict `until`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_ms: Option<u64>,
    /// A human-readable description of the worst effect, or of the missing data.
    pub cause: String,
    /// The missing data, as in the summary. Present only with the verdict `unknown`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown: Option<LossUnknown>,
    /// The load of the remaining regions before load shedding. Overloaded regions come first, then the fullest.
    pub loads: Vec<LoadAfterLoss>,
    /// The first 20 names that would lose their last healthy endpoint, for all clients or for fenced clients.
    pub unserved: Vec<UnservedName>,
    /// The total number of such names.
    pub unserved_names: usize,
}

/// The load of a region after the loss of another region.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LoadAfterLoss {
    /// The ID of the remaining region.
    pub region: String,
    /// The answers per second at the current demand, without the loss.
    pub now: f64,
    /// The answers per second at the current demand, after the loss.
    pub after: f64,
    /// The region's percentage of all steered queries after the loss.
    pub share_percent: f64,
    /// The region's capacity in answers per second; null if none is declared.
    pub answers_max: Option<f64>,
    /// The highest answers per second in the next 24 hours; null without load history.
    pub peak: Option<f64>,
    /// The time of the peak, in ms since 1970; null without load history.
    pub peak_ms: Option<u64>,
    /// The first time at which the load exceeds the capacity, in ms since 1970; null if no overload is predicted.
    pub overload_ms: Option<u64>,
}

/// A steered name that would lose its last healthy endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct UnservedName {
    /// The steered name.
    pub name: String,
    /// The ID of the name's pool.
    pub pool: String,
    /// A description of the fenced clients that are affected. Absent if all clients are affected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fenced_clients: Option<String>,
    /// The address family that is affected. Absent if both are.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub family: Option<AddressFamily>,
}

impl fmt::Display for UnservedName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.name.trim_end_matches('.');
        match (&self.fenced_clients, &self.family) {
            (Some(clients), _) => write!(f, "fenced clients of {name} in {clients}"),
            (None, Some(AddressFamily::Ipv4)) => write!(f, "IPv4 clients of {name}"),
            (None, Some(AddressFamily::Ipv6)) => write!(f, "IPv6 clients of {name}"),
            (None, _) => f.write_str(name),
        }
    }
}

/// A pool whose endpoints are all in one region.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SingleRegionPool {
    /// The ID of the pool.
    pub pool: String,
    /// The ID of the pool's only region.
    pub region: String,
}

/// The loss of a region that a planned change would make worse.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LossChange {
    /// The effect of losing that region now.
    pub now: LossSummary,
    /// The effect of losing that region after the change.
    pub after: LossSummary,
}

string_enum! {
    /// Whether a region can be lost without an overload and without a name losing its last healthy endpoint.
    pub enum LossVerdict {
        Yes = "yes",
        Until = "until",
        No = "no",
        Unknown = "unknown",
    }
}

impl LossVerdict {
    /// Formats the verdict for people, such as `until 18:40 UTC`.
    pub fn describe(&self, until_ms: Option<u64>) -> String {
        match (self, until_ms) {
            (Self::Yes, _) => "yes, for the next 24 hours".to_owned(),
            (Self::Until, Some(ms)) => format!("until {} UTC", utc(ms).get(11..16).unwrap_or("-")),
            _ => self.to_string(),
        }
    }
}

string_enum! {
    /// The reason for the verdict `unknown`.
    pub enum LossUnknown {
        Pending = "pending",
        Stale = "stale",
        NotMember = "not_member",
        NoQuorum = "no_quorum",
        NoRegions = "no_regions",
        NoCapacity = "no_capacity",
        FewQueries = "few_queries",
        MissingNodes = "missing_nodes",
        NoHistory = "no_history",
    }
}
