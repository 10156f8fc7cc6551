//! GeoIP rollouts, lookups and comparisons.

use crate::{Forecast, PlaceEdition, ReadLabel, RevisionText};
use geo::{Place, Prefix};
use gslb_model::RegionId;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// A GeoIP file stored on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PlaceFileLine {
    /// The display name of the file.
    pub name: String,
    /// The SHA-256 of the file's content, as 64 hexadecimal digits.
    pub sha256: String,
    /// The size of the file, in bytes.
    pub bytes: u64,
}

/// A GeoIP file that a node has loaded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LoadedPlaceFile {
    /// The name of the file.
    pub name: String,
    /// The build time of the file, in seconds since 1970.
    pub built_s: u64,
}

/// The response to `GET /v1/place-data`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PlaceDataReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The GeoIP rollout that all nodes use.
    pub active: RolloutLine,
    /// The rollout that the nodes are loading, which becomes active once all have loaded it; null if none is pending.
    pub next: Option<RolloutLine>,
    /// The files that a rollback would restore; null if there is no previous rollout. An empty list means that each
    /// node would use its own configured files.
    pub before: Option<Vec<PlaceFileLine>>,
    /// The GeoIP data of each node that has reported.
    pub nodes: Vec<NodePlaces>,
    /// The names of the nodes that did not reply. They are not listed in `nodes`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreachable: Vec<String>,
}

/// A rollout of GeoIP data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RolloutLine {
    /// The files of the rollout, highest priority first. If empty, each node uses the files from its own configuration.
    pub files: Vec<PlaceFileLine>,
    /// The user who started the rollout.
    pub by: String,
    /// The reason given for the rollout.
    pub reason: String,
    /// The time at which the rollout became active or, if it is pending, was requested, in ms since 1970.
    pub at_ms: u64,
    /// The ID of the rollout, which nodes report in their `next` field.
    pub id: u64,
}

/// The GeoIP data that one node uses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct NodePlaces {
    /// The name of the node.
    pub node: String,
    #[serde(flatten)]
    pub places: PlaceEdition,
}

/// The parameters of `GET /v1/place-data/lookup`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct LookupParams {
    /// The client address to look up.
    pub address: IpAddr,
}

/// The response to `GET /v1/place-data/lookup`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LookupReply {
    /// The address that was looked up.
    pub address: IpAddr,
    /// The location of the address.
    pub place: Place,
    /// The widest prefix around the address that has the same location.
    pub prefix: Prefix,
    /// The narrowest prefix in the traffic file's `[[places]]` that contains the address; null if there is none.
    pub declared: Option<Prefix>,
    /// A human-readable description of the GeoIP data.
    pub data: String,
}

/// The parameters of `POST /v1/place-data/diff`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PlaceDiffParams {
    /// The size in bytes of each file in the body, separated by commas, highest priority first.
    pub lengths: String,
}

/// The response to `POST /v1/place-data/diff`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PlaceDiff {
    /// A human-readable description of the active GeoIP data.
    pub data: String,
    /// The traffic forecast, based on sampled queries. Countries are determined with the active GeoIP data.
    pub forecast: Forecast,
    /// The queries per second that would move, for each pair of regions.
    pub moves: Vec<RegionMove>,
    /// The number of IPv4 addresses that have a country in the active data or in the new data.
    pub addresses: u64,
    /// The IPv4 addresses whose country would change, grouped by pair of countries, largest group first.
    pub countries: Vec<CountryMove>,
    /// The kinds of data that the active GeoIP data has and the new files lack, such as `all IPv6 data`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost: Vec<String>,
}

/// The queries that would move from one region to another.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RegionMove {
    /// The region that currently receives the queries.
    pub from: RegionId,
    /// The region that would receive the queries.
    pub to: RegionId,
    /// The number of queries per second.
    pub queries: f64,
}

/// The addresses that the new GeoIP data would assign to a different country.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct CountryMove {
    /// The current country code, such as `DE`, or `--` if unknown.
    pub from: String,
    /// The country code in the new data.
    pub to: String,
    /// The number of affected IPv4 addresses.
    pub addresses: u64,
    /// The widest prefix among the affected addresses.
    pub example: Prefix,
}
