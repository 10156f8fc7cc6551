//! What regions answered over the last days.

use crate::BalancerLoad;
use serde::{Deserialize, Serialize};

/// The parameters of `GET /v1/load`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LoadParams {
    /// How far back, hours: 192 at most.
    #[serde(default = "day")]
    pub hours: u32,
    /// The length of a step, minutes.
    #[serde(default = "minute")]
    pub step_minutes: u32,
    /// A region whose pools are told one by one, too.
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

/// The answer to `GET /v1/load`: as far as the asked node ran and heard the others.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LoadReply {
    /// When the first step began, s since 1970.
    pub from_s: u64,
    /// The length of a step, s; it may be longer than asked for, so that there are at most 1,440.
    pub step_s: u64,
    /// Every region.
    pub regions: Vec<RegionHistory>,
    /// The pools of the region that was asked for: the 32 that are asked for most in each minute.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pools: Vec<PoolHistory>,
}

/// What a region answered for one pool.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PoolHistory {
    /// The pool.
    pub pool: String,
    /// Answers a second in each step, the oldest first; none: nothing is known of it.
    pub answers: Vec<Option<f64>>,
}

/// What a region answered.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RegionHistory {
    /// The region.
    pub region: String,
    /// How many answers a second bring it as much as it can take; none: no capacity is declared.
    pub answers_max: Option<f64>,
    /// Answers a second in each step, the oldest first; none: nothing is known of it.
    pub answers: Vec<Option<f64>>,
    /// How fast its endpoints answered the probes of the asked node in each step, the median, ms.
    #[serde(default)]
    pub rtt_ms: Vec<Option<f64>>,
    /// What its load balancers reported at the end of each step; empty: nothing in all that time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub balancers: Vec<Option<BalancerLoad>>,
}
