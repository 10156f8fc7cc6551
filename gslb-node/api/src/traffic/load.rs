//! The load history of regions over the last few days.

use crate::BalancerLoad;
use serde::{Deserialize, Serialize};

/// The parameters of `GET /v1/load`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct LoadParams {
    /// The length of the history in hours, at most 192.
    #[serde(default = "day")]
    pub hours: u32,
    /// The length of each step, in minutes.
    #[serde(default = "minute")]
    pub step_minutes: u32,
    /// A region whose load is also broken down by pool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
}

const fn day() -> u32 {
    24
}

const fn minute() -> u32 {
    1
}

impl Default for LoadParams {
    fn default() -> Self {
        Self { hours: day(), step_minutes: minute(), region: None }
    }
}

/// The response to `GET /v1/load`. It covers only the time in which the queried node was running, and the nodes that it
/// could reach.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LoadReply {
    /// The start of the first step, in seconds since 1970.
    pub from_s: u64,
    /// The length of each step, in seconds. It may be longer than requested, so that there are at most 1,440 steps.
    pub step_s: u64,
    /// The load history of every region.
    pub regions: Vec<RegionHistory>,
    /// The load history of the requested region's pools. Only the 32 most queried pools of each minute are recorded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pools: Vec<PoolHistory>,
}

/// The load history of one pool within a region.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PoolHistory {
    /// The ID of the pool.
    pub pool: String,
    /// The answers per second in each step, oldest first. An entry is null if there is no data for its step.
    pub answers: Vec<Option<f64>>,
}

/// The load history of a region.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RegionHistory {
    /// The ID of the region.
    pub region: String,
    /// The number of answers per second at which the region reaches its capacity; null if no capacity is declared.
    pub answers_max: Option<f64>,
    /// The answers per second in each step, oldest first. An entry is null if there is no data for its step.
    pub answers: Vec<Option<f64>>,
    /// The median response time of the region's endpoints to the queried node's probes in each step, in ms.
    pub rtt_ms: Vec<Option<f64>>,
    /// The load that the region's load balancers reported at the end of each step. Absent if they reported nothing in
    /// the whole period.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub balancers: Vec<Option<BalancerLoad>>,
}
