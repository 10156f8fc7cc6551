//! Where clients go: queries by country and region.

use crate::{ReadLabel, revision};
use gslb_model::RegionId;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The answer to `GET /v1/traffic`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TrafficReply {
    /// The agreed state that this was read from.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// How many seconds of queries it rests on.
    pub covers_s: u64,
    /// Steered queries a second in all.
    pub queries: f64,
    /// The steered name that is asked for the most; none: nobody asks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub busiest_name: Option<String>,
    /// Whether every node told its queries; otherwise some are missing.
    pub complete: bool,
    /// Where the regions are.
    pub regions: Vec<RegionPosition>,
    /// From which country to which region, the most queries first.
    pub flows: Vec<TrafficFlow>,
}

/// Where a region is.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RegionPosition {
    /// The region.
    pub region: RegionId,
    /// Degrees north; none: not declared.
    pub lat: Option<f64>,
    /// Degrees east.
    pub lon: Option<f64>,
}

/// The queries from one country that lead to one region.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TrafficFlow {
    /// The country of the clients, as `DE`; `--`: not known.
    pub country: String,
    /// The region that they are sent to.
    pub region: RegionId,
    /// Queries a second.
    pub queries: f64,
    /// Those of them that would go to another region if everything was up and nothing drained.
    pub away: f64,
}
