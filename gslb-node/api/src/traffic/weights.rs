//! Weights that are set at run time.

use crate::{ReadLabel, RevisionText, RuntimeWeightLine};
use gslb_model::{PoolId, RegionId};
use gslb_state::{Revision, Split, shares_per_mille};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The response to `GET /v1/weights`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct WeightsReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The current time on the queried node, in ms since 1970. It is never earlier than the time of the last committed
    /// change. Use it to compute ages.
    pub now_ms: u64,
    /// All weights set at run time. Regions that are not listed use the weight in the traffic file.
    pub weights: Vec<WeightLine>,
    /// The shares of pools that were set at run time. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shifts: Vec<ShiftLine>,
    /// The splits of pools, the newest of each pool first. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub splits: Vec<SplitLine>,
}

/// The weights of a pool's regions, set at run time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SplitLine {
    /// The ID of the pool.
    pub pool: String,
    /// The weight of each region.
    pub weights: BTreeMap<RegionId, u16>,
    /// Each region's part of the sum of the weights, from 0 to 1000. Empty on a node of version 0.9.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub per_mille: BTreeMap<RegionId, u16>,
    /// The user who set the split. Empty on an observer.
    pub actor: String,
    /// The time at which the split was set, in ms since 1970.
    pub at_ms: u64,
    /// The revision at which the split was set. Pass this value to `set-weight --expect`.
    #[serde(with = "RevisionText")]
    pub changed: Revision,
    /// The time at which the split expires, in ms since 1970; null if it stays.
    pub expires_ms: Option<u64>,
}

impl SplitLine {
    pub fn new(pool: &PoolId, split: &Split) -> Self {
        Self {
            pool: pool.to_string(),
            weights: split.weights.clone(),
            per_mille: shares_per_mille(&split.weights),
            actor: split.actor.clone(),
            at_ms: split.at_ms,
            changed: split.changed,
            expires_ms: split.expires_ms,
        }
    }
}

/// The share of one of a name's pools, set at run time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ShiftLine {
    /// The steered name.
    pub name: String,
    /// The ID of the pool.
    pub pool: String,
    /// The share that was set, from 0 to 1000. A newer shift of another pool can leave less.
    pub per_mille: u16,
    /// The user who set the share. Empty on an observer.
    pub actor: String,
    /// The time at which the share was set, in ms since 1970.
    pub at_ms: u64,
    /// The revision at which the share was set. Pass this value to `shift --expect`.
    #[serde(with = "RevisionText")]
    pub changed: Revision,
    /// The time at which the share expires, in ms since 1970; null if it stays.
    pub expires_ms: Option<u64>,
}

/// The weight of a region, set at run time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct WeightLine {
    /// The ID of the region.
    pub region: String,
    /// The pool that the weight is limited to; null if it applies to all pools.
    pub pool: Option<String>,
    /// The weight that the traffic file declared when the runtime weight was set.
    pub declared: u16,
    #[serde(flatten)]
    pub runtime: RuntimeWeightLine,
}
