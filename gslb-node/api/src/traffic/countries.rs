//! Query rates by client country and destination region.

use crate::{ReadLabel, RevisionText};
use gslb_model::RegionId;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The response to `GET /v1/traffic`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct TrafficReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The period of observed queries that the rates are based on, in seconds.
    pub covers_s: u64,
    /// The total number of steered queries per second.
    pub queries: f64,
    /// The most queried steered name. Absent if there are no queries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub busiest_name: Option<String>,
    /// True if every node reported its queries. If false, some queries are missing.
    pub complete: bool,
    /// The coordinates of the regions.
    pub regions: Vec<RegionPosition>,
    /// The query rate for each pair of client country and region, highest first.
    pub flows: Vec<TrafficFlow>,
}

/// The coordinates of a region.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RegionPosition {
    /// The ID of the region.
    pub region: RegionId,
    /// The latitude in degrees north; null if not declared.
    pub lat: Option<f64>,
    /// The longitude in degrees east; null if not declared.
    pub lon: Option<f64>,
}

/// The queries from one country that are routed to one region.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct TrafficFlow {
    /// The country code of the clients, such as `DE`, or `--` if unknown.
    pub country: String,
    /// The region to which the clients are routed.
    pub region: RegionId,
    /// The number of queries per second.
    pub queries: f64,
    /// The queries per second in this flow that would go to another region if everything were up and nothing were
    /// drained.
    pub away: f64,
}
