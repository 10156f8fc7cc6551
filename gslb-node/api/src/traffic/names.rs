//! The status of each steered name and pool, and the names that answer SERVFAIL.

use crate::{ClientOutcome, Consistency, ReadLabel, RevisionText};
use gslb_model::AppId;
use gslb_model::{DnsName, RegionId};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The parameters of `GET /v1/names` and `GET /v1/pools`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct NamesParams {
    /// The consistency level of the read.
    #[serde(default)]
    pub consistency: Consistency,
    /// Returns only the names or pools that contain this text, ignoring letter case.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub contains: String,
    /// Returns only these pools or their names, separated by commas.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub pool: String,
    /// Whether to omit the entries that have no `problem`.
    #[serde(default)]
    pub problems: bool,
    /// Returns only the names or pools of this app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
}

/// The response to `GET /v1/names`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct NamesReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// True if every node reported its queries. If false, the rates are too low.
    pub complete: bool,
    /// The steered names: the worst state first, and then the highest query rate.
    pub names: Vec<NameLine>,
}

/// The response to `GET /v1/pools`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PoolsReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// True if every node reported its queries. If false, the rates are too low.
    pub complete: bool,
    /// The pools: the worst state first, and then the highest query rate.
    pub pools: Vec<PoolLine>,
}

/// The response to `GET /v1/policies/{policy}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PolicyReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The ID of the policy.
    pub policy: String,
    /// The kinds of the policy's filters, in order.
    pub filters: Vec<String>,
    /// The declaration of the policy, in the syntax of the traffic file.
    pub text: String,
}

/// The status of a steered name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct NameLine {
    /// The steered name.
    pub name: DnsName,
    /// The ID of the name's pool, or of its main pool if it has several.
    pub pool: String,
    /// The app that owns the name. Absent for a name of the main file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
    /// The entries of a name with several pools. Absent if the name has one pool for all clients.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pools: Vec<NamePool>,
    /// The ID of the name's policy; null if none is declared.
    pub policy: Option<String>,
    /// The declared zone that contains the name. Absent if the traffic file declares no such zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<DnsName>,
    /// Each region's share of the name's queries under the current health and weights, from 0 to 1. The sum is below 1
    /// if some clients get fallback addresses or no address.
    pub shares: BTreeMap<RegionId, f64>,
    /// True if `shares` is based on the name's recent clients. If false, every country counts equally.
    #[serde(rename = "shares_measured", with = "crate::traffic::basis::as_measured")]
    #[cfg_attr(feature = "schema", schemars(with = "bool"))]
    pub shares_basis: crate::Basis,
    /// The regions of the pool that no client gets, for example because they are down.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unused_regions: Vec<String>,
    /// The active site. Absent unless the name has manual failback.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub active: Option<ActiveLine>,
    #[serde(flatten)]
    pub status: AnswerStatus,
}

impl NameLine {
    /// Returns the IDs of all pools of the name. An ID can occur twice.
    pub fn pool_ids(&self) -> impl Iterator<Item = &String> {
        self.pools.iter().map(|entry| &entry.pool).chain([&self.pool])
    }
}

/// The active site of a name with manual failback.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ActiveLine {
    /// The active regions. A drain, drill or weight can divert their clients, unless `single_site` is set.
    pub regions: Vec<String>,
    /// Whether the name has `single_site`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub single_site: bool,
    /// The time of the last switch, in ms since 1970; null if it is not committed or not recorded.
    pub since_ms: Option<u64>,
    /// The cause of the last switch: `failure`, `failback`, `switchover`, `configuration` or `upgrade`; null like
    /// `since_ms`.
    pub cause: Option<SwitchWord>,
}

string_enum! {
    /// The cause of a switch. See [`ActiveLine::cause`].
    pub enum SwitchWord {
        Failure = "failure",
        Failback = "failback",
        Configuration = "configuration",
        Upgrade = "upgrade",
        Switchover = "switchover",
    }
}

/// One of the pools of a steered name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct NamePool {
    /// The ID of the pool.
    pub pool: String,
    /// The weight in the traffic file.
    pub weight: u16,
    /// The only resolvers that get this entry. If empty, the entry serves all others.
    pub sources: Vec<String>,
    /// The share of its group's answers while all pools are healthy, from 0 to 1. It includes shifts. A standby has 0.
    pub share: f64,
    /// The share that it gets of the recent queries now. Absent without queries, and for a name with `sources`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current_share: Option<f64>,
    /// Whether `gslbctl shift` can change the share.
    pub can_shift: bool,
}

/// The status of a pool, combined from its endpoints and its steered names.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PoolLine {
    /// The ID of the pool.
    pub pool: String,
    /// The number of steered names that use the pool.
    pub names: usize,
    /// The number of endpoints that are in service and do not fail their health checks.
    pub up: usize,
    /// The total number of endpoints.
    pub endpoints: usize,
    #[serde(flatten)]
    pub status: AnswerStatus,
}

/// The current answers and the recent queries of a steered name or pool.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AnswerStatus {
    /// The worst answer that clients get: `servfail`, `nodata`, `failing` (endpoints that fail their health checks),
    /// `fallback`, `degraded` (healthy endpoints while others are down or out of service, or a name that its secondary
    /// zone hides) or `ok`.
    pub state: AnswerState,
    /// A description of the problem; null if the state is `ok` and `clients` has no problem.
    pub problem: Option<String>,
    /// How the clients are doing, including their requests. A pool has the result of its worst name. Absent for a pool
    /// without names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clients: Option<ClientOutcome>,
    /// The regions that clients are sent to.
    pub regions: Vec<String>,
    /// The addresses and CNAME targets that clients get, at most 16.
    pub answers: Vec<String>,
    /// The number of addresses and CNAME targets that `answers` omits.
    pub more_answers: usize,
    /// The queries per second of all nodes, averaged over about a minute.
    pub queries: f64,
    /// The queries per second by response code, such as `NOERROR`.
    pub rcodes: BTreeMap<String, f64>,
}

impl AnswerStatus {
    /// Returns whether some clients get no working endpoint, or their requests fail.
    pub fn is_harmed(&self) -> bool {
        !self.state.is_healthy() || self.clients.as_ref().is_some_and(ClientOutcome::is_harmed)
    }

    /// Returns whether the answers are not `ok`, or their clients have a problem.
    pub fn has_problem(&self) -> bool {
        self.state != AnswerState::Ok
            || self.clients.as_ref().is_some_and(ClientOutcome::has_problem)
    }
}

string_enum! {
    /// The worst answer that the clients of a name get. See [`AnswerStatus::state`].
    pub enum AnswerState {
        Servfail = "servfail",
        Nodata = "nodata",
        Failing = "failing",
        Fallback = "fallback",
        Degraded = "degraded",
        Ok = "ok",
    }
}

impl AnswerState {
    /// Returns whether all clients get working endpoints.
    pub fn is_healthy(&self) -> bool {
        self.rank() >= Self::Degraded.rank()
    }

    /// Returns the position of the state in a list with the worst state first.
    pub fn rank(&self) -> u8 {
        match self {
            Self::Servfail => 0,
            Self::Nodata => 1,
            Self::Failing => 2,
            Self::Fallback => 3,
            Self::Degraded | Self::Other(_) => 4,
            Self::Ok => 5,
        }
    }
}

/// A zone or name for which a node answers real queries with SERVFAIL.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ServfailLine {
    /// The failing name, or the apex if the whole zone fails.
    pub name: DnsName,
    /// The zone that contains the name.
    pub zone: DnsName,
    /// Whether every name of the zone fails.
    pub whole_zone: bool,
    /// The estimated number of failed queries in the last 2 minutes.
    pub queries: u64,
    /// The text of the Extended DNS Error in the responses. Empty if the reason is unknown.
    pub reason: String,
}
