//! The preview of a change, with a forecast of the queries per second by region.

use crate::StayingNames;
use gslb_model::RegionId;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The settings that a change is about, in words.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// As they are.
    pub now: String,
    /// As they would be.
    pub after: String,
}

/// What a change would do; nothing was changed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PlanReply {
    /// The change in words.
    pub change: String,
    /// The agreed state that the change was tried on.
    #[serde(with = "crate::revision")]
    pub revision: Revision,
    /// By the queries that the nodes have seen; counts answers, not clients.
    pub forecast: Forecast,
    /// Of a change that moves no answers: what it sets. Then there is no forecast.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<Settings>,
    /// Answers a second that regions can take, of those that declare it.
    #[serde(default)]
    pub capacities: BTreeMap<RegionId, f64>,
    /// Members whose queries are counted, by name.
    pub nodes: Vec<String>,
    /// Members that did not answer: their queries are missing.
    pub missing: Vec<String>,
    /// How many observers' queries are counted.
    #[serde(default)]
    pub observers: usize,
    /// What else is to be known of it, such as whose override ends by it.
    #[serde(default)]
    pub notes: Vec<String>,
    /// Names that no other region can take over, so that they stay.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stays: Vec<StayingNames>,
    /// That the change would be refused for what regions can take, and by what.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<String>,
    /// How many observers have not told theirs for ten minutes, but within the last hour.
    #[serde(default)]
    pub missing_observers: usize,
}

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
