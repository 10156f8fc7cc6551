//! Round trips that load balancers measured.

use crate::{ReadLabel, revision};
use geo::Prefix;
use gslb_model::RegionId;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// Where load balancers report; the role `reporter` may do nothing else.
pub const REPORTS_PATH: &str = "/v1/latency/reports";

/// The body of `POST /v1/latency/reports`: what one load balancer measured. What it sends again of a network replaces what
/// it sent before.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LatencyReport {
    /// The region of the load balancer.
    pub region: RegionId,
    /// Its name, where a region has several.
    #[serde(default)]
    pub reporter: String,
    /// At most 1,000 at a time.
    pub networks: Vec<MeasuredNetwork>,
}

/// The connections of a client network.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MeasuredNetwork {
    /// A /24 of IPv4 or a /48 of IPv6 addresses.
    pub clients: Prefix,
    /// The median of their round trips, ms.
    pub ms: f64,
    /// How many connections there were, of about the last day.
    pub connections: u32,
}

/// The answer to a report.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LatencyTaken {
    /// Networks that count.
    pub taken: u32,
    /// Networks with a round trip that is shorter than light takes for the distance: the connections may be those of a
    /// proxy.
    pub impossible: u32,
}

/// The answer to `GET /v1/latency`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LatencyReply {
    /// The agreed state that it has.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// What the nodes answer by.
    pub measured: MeasuredLatency,
    /// When its table was last replaced; none: never.
    pub at_ms: Option<u64>,
    /// Why the table before it counts and no new one is taken, if an operator wants it so.
    pub rolled_back: Option<RolledBack>,
}

/// Who rolled the table back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RolledBack {
    /// Who.
    pub by: String,
    /// Why.
    pub reason: String,
}

/// What the measurements of load balancers come to.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MeasuredLatency {
    /// The regions whose load balancers reported within the last hour or two.
    pub reporting: Vec<String>,
    /// Regions that report round trips shorter than light takes, so that nothing of it counts: their load balancers may
    /// measure the way to a proxy.
    #[serde(default)]
    pub doubted: Vec<String>,
    /// Client networks that were measured.
    pub networks: u32,
    /// For what part of the measured connections another region than the nearest is faster, percent.
    pub detour_percent: f64,
    /// How much faster on average, ms.
    pub gain_ms: f64,
    /// The same by country, the largest gain first.
    pub detours: Vec<DetourLine>,
}

/// Clients for whom another region than the nearest is faster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DetourLine {
    /// Their country; none: not known.
    pub country: Option<String>,
    /// The region that they are nearest to.
    pub nearest: String,
    /// The region that is faster.
    pub fastest: String,
    /// By how much on average, ms.
    pub gain_ms: f64,
    /// Their part of all measured connections, percent.
    pub percent: f64,
}
