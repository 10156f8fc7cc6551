//! Queries a second by region before and after a change, and who would move.

use gslb_model::RegionId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What a change would do to what is asked for.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Forecast {
    /// How many seconds of queries it rests on.
    pub covers_s: u64,
    /// How many sampled queries it rests on.
    #[serde(rename = "sightings")]
    pub samples: u64,
    /// How many queries these stand for.
    pub seen: u64,
    /// Steered queries a second in all.
    pub queries: f64,
    /// By region; one that nothing leads to is not there.
    pub regions: BTreeMap<RegionId, RegionLoad>,
    /// Queries a second that would lead elsewhere, by the country that they come from; `--`: not known.
    pub moved: BTreeMap<String, f64>,
}

/// What is asked of a region, queries a second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RegionLoad {
    /// By the state of now.
    pub now: f64,
    /// By the state after the change.
    pub after: f64,
}
