//! The preview of a change, with a forecast of the queries per second by region.

use crate::{AnswerChanges, LossChange, SafetyFinding, StayingNames};
use gslb_model::RegionId;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A human-readable description of the settings that a change affects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Settings {
    /// The current settings.
    pub now: String,
    /// The settings after the change.
    pub after: String,
}

/// The preview of a change. The change has not been applied.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PlanReply {
    /// A human-readable description of the change.
    pub change: String,
    /// The revision of the replicated state on which the change was simulated.
    #[serde(with = "crate::RevisionText")]
    pub revision: Revision,
    /// The traffic forecast, based on the queries that the nodes have observed. It counts answers, not clients.
    pub forecast: Forecast,
    /// The settings before and after a change that moves no traffic. If this field is present, there is no forecast.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<Settings>,
    /// The capacity of each region that declares one, in answers per second.
    pub capacities: BTreeMap<RegionId, f64>,
    /// The names of the members whose queries are included in the forecast.
    pub nodes: Vec<String>,
    /// The members that did not respond. Their queries are missing from the forecast.
    pub missing: Vec<String>,
    /// The number of observers whose queries are included in the forecast.
    pub observers: usize,
    /// Human-readable notes, for example that the change would end another user's override.
    pub notes: Vec<String>,
    /// The names whose clients stay on a region that is taken out of service, because no other region can serve them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stays: Vec<StayingNames>,
    /// A warning that the change sends clients to an address that is known to fail, or to a name that is known not to
    /// exist. `notes` starts with this text too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harm: Option<String>,
    /// The resulting shares of a pool's regions, for a split and for a runtime weight that multiplies the weights of a
    /// pool. `notes` has this text too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub split: Option<String>,
    /// The reason why the change would be refused, such as a region's capacity or the quorum. Absent otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<String>,
    /// The rights that the caller lacks for the change, if any. `notes` has this text too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forbidden: Option<String>,
    /// All findings for which the change would be refused now, including a change freeze.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<SafetyFinding>,
    /// The number of observers that reported their queries within the last hour, but not within the last ten minutes.
    pub missing_observers: usize,
    /// The part of a file's effect that the forecast could not judge, if any. The notes of the preview have this text
    /// too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unjudged: Option<String>,
    /// The answers that would change although no client moves to another region, for example after the drain of one
    /// endpoint. The preview of a configuration has its own field `answers` instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answers: Option<AnswerChanges>,
    /// The IDs of the endpoints that the change covers. Present only if its target is an address or prefix.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub endpoints: Vec<String>,
    /// The weakest case of losing a region that the change would make worse, if any. `notes` describes it too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region_loss: Option<LossChange>,
}

/// A forecast of how a change would redistribute queries.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Forecast {
    /// The period of observed queries that the forecast is based on, in seconds.
    pub covers_s: u64,
    /// The number of sampled queries that the forecast is based on.
    #[serde(rename = "sightings")]
    pub samples: u64,
    /// The total number of queries that the samples represent.
    pub seen: u64,
    /// The total number of steered queries per second.
    pub queries: f64,
    /// The load of each region. Regions that receive no queries are omitted.
    pub regions: BTreeMap<RegionId, RegionLoad>,
    /// The queries per second that would move to another region, by client country. `--` is an unknown country.
    pub moved: BTreeMap<String, f64>,
    /// The share of each pool, for the 20 busiest names whose clients would move between pools.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pools: Vec<PoolForecast>,
}

/// The load of a region before and after a change, in queries per second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RegionLoad {
    /// The current queries per second.
    pub now: f64,
    /// The queries per second after the change.
    pub after: f64,
}

/// The share of one pool in the queries for a name, before and after a change.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PoolForecast {
    /// The steered name.
    pub name: String,
    /// The ID of the pool.
    pub pool: String,
    /// The current share, from 0 to 1.
    pub now: f64,
    /// The share after the change, from 0 to 1.
    pub after: f64,
}
