//! RTTs measured by load balancers.

use crate::{ReadLabel, RevisionText};
use geo::Prefix;
use gslb_model::RegionId;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The body of `POST /v1/latency/reports`: the RTTs that one load balancer measured. A new measurement of a network
/// replaces that load balancer's previous one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct LatencyReport {
    /// The region of the load balancer.
    pub region: RegionId,
    /// The name of the load balancer, for regions that have several.
    #[serde(default)]
    pub reporter: String,
    /// The measured client networks, at most 1,000 per request.
    pub networks: Vec<MeasuredNetwork>,
}

/// The RTT measurement for one client network.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct MeasuredNetwork {
    /// The client network: an IPv4 /24 or an IPv6 /48.
    pub clients: Prefix,
    /// The median RTT of the network's connections, in ms.
    pub ms: f64,
    /// The number of connections measured over about the last day.
    pub connections: u32,
}

/// The response to `POST /v1/latency/reports`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LatencyTaken {
    /// The number of networks whose measurements were accepted.
    pub taken: u32,
    /// The number of networks whose RTT is lower than the speed of light allows for the distance. Their connections may
    /// come from a proxy.
    pub impossible: u32,
}

/// The response to `GET /v1/latency`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LatencyReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// A summary of the latency table that the nodes use for steering.
    pub measured: MeasuredLatency,
    /// The time at which the table was last replaced, in ms since 1970; null if it has never been set.
    pub at_ms: Option<u64>,
    /// The rollback that restored the previous table and suspended updates; null if the table is not rolled back.
    pub rolled_back: Option<RolledBack>,
    /// The regions that have reported RTTs in this hour or the previous hour, whether or not the table contains these
    /// RTTs yet. Absent on observers, and if a member did not respond in time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reports: Option<Vec<RegionReports>>,
}

/// The recent RTT reports of one region.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RegionReports {
    /// The ID of the region.
    pub region: String,
    /// The number of measurements. Each covers one client network at one load balancer.
    pub measurements: u64,
    /// The number of measurements that are ignored, because they are faster than the speed of light allows.
    pub impossible: u64,
}

/// A rollback of the latency table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RolledBack {
    /// The user who rolled the table back.
    pub by: String,
    /// The reason given for the rollback.
    pub reason: String,
}

/// A summary of the RTTs that load balancers measured.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct MeasuredLatency {
    /// The regions whose load balancers reported within the last hour or two.
    pub reporting: Vec<String>,
    /// The regions whose reports are ignored because their RTTs are lower than the speed of light allows. Their load
    /// balancers may be measuring the RTT to a proxy.
    pub doubted: Vec<String>,
    /// The number of measured client networks.
    pub networks: u32,
    /// The percentage of measured connections for which the fastest region is not the nearest one.
    pub detour_percent: f64,
    /// The average RTT that these connections save by using the fastest region, in ms.
    pub gain_ms: f64,
    /// The RTT savings by country, largest first.
    pub detours: Vec<DetourLine>,
}

/// A group of clients whose fastest region is not the nearest one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DetourLine {
    /// The clients' country; null if unknown.
    pub country: Option<String>,
    /// The region that is nearest to the clients.
    pub nearest: String,
    /// The region with the lowest RTT for the clients.
    pub fastest: String,
    /// The average RTT saved by using the fastest region, in ms.
    pub gain_ms: f64,
    /// The group's percentage of all measured connections.
    pub percent: f64,
}
