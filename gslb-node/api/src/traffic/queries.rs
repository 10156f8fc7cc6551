//! The resolvers and client subnets that queried a name, according to one node's query log.

use serde::{Deserialize, Serialize};

/// Maximum number of resolvers, and of subnets, that a node lists.
pub const QUERY_SOURCES_MAX: usize = 1_000;

/// The parameters of `GET /v1/queries`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct QueriesParams {
    /// The queried name to search for.
    pub name: String,
    /// Whether to include queries for subdomains of the name.
    #[serde(default)]
    pub below: bool,
    /// The period before now to search, such as `2h`. Defaults to one hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
}

/// The response to `GET /v1/queries`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct QueriesReply {
    /// The name of the queried node. Each node logs only the queries that it received.
    pub node: String,
    /// The matching queries in the node's query log; null if the log is disabled.
    pub logged: Option<LoggedQueries>,
}

/// The queries for a name in one query log. Counts are scaled up by the sampling rate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LoggedQueries {
    /// The number of matching queries.
    pub queries: u64,
    /// The source addresses of the queries.
    pub resolvers: Askers,
    /// The client subnets that the queries carried (ECS, RFC 7871).
    pub subnets: Askers,
    /// The sampling rate: one in this many queries was logged. If the rate changed, this is the largest value.
    pub sample: u32,
    /// The number of queries, for any name, that were dropped instead of logged during the period.
    pub dropped: u64,
    /// The initial part of the period, for which queries may be missing; null if the log covers the whole period.
    pub gap: Option<LogGap>,
}

/// The resolvers or client subnets that sent the most queries.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Askers {
    /// The top sources, most queries first, at most 1000.
    pub listed: Vec<Asker>,
    /// The number of queries from all sources that are not listed.
    pub others: u64,
}

/// A resolver or a client subnet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Asker {
    /// The address of the resolver, or the prefix of the client subnet.
    pub address: String,
    /// The number of queries from this source.
    pub queries: u64,
    /// The time of the source's last query by the node's clock, in ms since 1970.
    pub last_ms: u64,
}

/// A period for which a query log may be incomplete.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LogGap {
    /// The end of the gap, in ms since 1970.
    pub until_ms: u64,
    /// The cause of the gap.
    pub why: String,
}

impl Askers {
    /// Lists the `limit` sources with the most queries, and adds the queries of the rest to `others`.
    pub fn top(mut all: Vec<Asker>, others: u64, limit: usize) -> Self {
        all.sort_unstable_by(|a, b| (b.queries, &a.address).cmp(&(a.queries, &b.address)));
        let rest: u64 = all.drain(limit.min(all.len())..).map(|asker| asker.queries).sum();
        Self { listed: all, others: others + rest }
    }
}
