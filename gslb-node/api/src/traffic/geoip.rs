//! Place data that is rolled out to all nodes.

use crate::{Forecast, PlaceEdition, ReadLabel, revision};
use geo::{Place, Prefix};
use gslb_model::RegionId;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// Where place files are sent, a `PUT` each, with the name behind it.
pub const PLACE_FILES_PATH: &str = "/v1/place-data/files/";

/// A place file that a node has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlaceFileLine {
    /// Its name, for people.
    pub name: String,
    /// The SHA-256 of its content, 64 hexadecimal digits.
    pub sha256: String,
    /// How long it is.
    pub bytes: u64,
}

/// The answer to `GET /v1/place-data`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlaceDataReply {
    /// The agreed state that it has.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// What all nodes answer by.
    pub active: RolloutLine,
    /// What they are loading, to answer by it once all have it.
    pub next: Option<RolloutLine>,
    /// The files that a rollback brings back, where an empty list stands for those of each node; none: there is nothing to
    /// go back to.
    pub before: Option<Vec<PlaceFileLine>>,
    /// What the nodes that answer have.
    pub nodes: Vec<NodePlaces>,
    /// The names of the nodes that did not reply. Their entries in `nodes`, if any, may be outdated.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreachable: Vec<String>,
}

/// Place data that somebody rolled out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RolloutLine {
    /// Its files, the one that counts most first; none: each node uses the files of its own configuration.
    pub files: Vec<PlaceFileLine>,
    /// Who.
    pub by: String,
    /// Why.
    pub reason: String,
    /// Since when it counts, or was asked for.
    pub at_ms: u64,
    /// Which rollout it is, for the nodes' own `next`.
    pub id: u64,
}

/// The place data of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodePlaces {
    /// Its name.
    pub node: String,
    #[serde(flatten)]
    pub places: PlaceEdition,
}

/// The parameters of `GET /v1/place-data/lookup`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LookupParams {
    /// The address of a client.
    pub address: IpAddr,
}

/// The answer to `GET /v1/place-data/lookup`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LookupReply {
    /// What was asked for.
    pub address: IpAddr,
    /// Where it is.
    pub place: Place,
    /// The widest prefix around it that has this place.
    pub prefix: Prefix,
    /// The narrowest prefix of `[[places]]` in the traffic file that holds it.
    pub declared: Option<Prefix>,
    /// The place data, for people.
    pub data: String,
}

/// The parameters of `POST /v1/place-data/diff`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlaceDiffParams {
    /// The bytes of each file in the body, with commas between them: the one that counts most first.
    pub lengths: String,
}

/// The answer to `POST /v1/place-data/diff`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PlaceDiff {
    /// The place data in use, for people.
    pub data: String,
    /// By the queries that were sampled; countries are those of the data in use.
    pub forecast: Forecast,
    /// Queries a second from region to region.
    pub moves: Vec<RegionMove>,
    /// IPv4 addresses that have a country in either data.
    pub addresses: u64,
    /// Those whose country differs, the most first.
    pub countries: Vec<CountryMove>,
}

/// Queries that would be led to another region.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RegionMove {
    /// Where they are led now.
    pub from: RegionId,
    /// Where they would be.
    pub to: RegionId,
    /// Queries a second.
    pub queries: f64,
}

/// Addresses that would be in another country.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CountryMove {
    /// Where they are now, as `DE`; `--`: not known.
    pub from: String,
    /// Where they would be.
    pub to: String,
    /// How many IPv4 addresses.
    pub addresses: u64,
    /// The widest prefix among them.
    pub example: Prefix,
}
