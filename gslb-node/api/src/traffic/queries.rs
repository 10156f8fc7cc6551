//! Who asked for a name, by the query log of one node.

use serde::{Deserialize, Serialize};

/// Most resolvers, and most subnets, that a node lists.
pub const ASKERS_MAX: usize = 1_000;

/// The parameters of `GET /v1/queries`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct QueriesParams {
    /// The name that was asked for.
    pub name: String,
    /// Whether the names below it count, too.
    #[serde(default)]
    pub below: bool,
    /// The time to look at, as `2h`: back from now. Without it, one hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
}

/// The answer to `GET /v1/queries`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueriesReply {
    /// The node that was asked: each knows its own queries only.
    pub node: String,
    /// What its query log has; none: the log is off.
    pub logged: Option<LoggedQueries>,
}

/// The queries for a name in one log. Each logged query counts for as many as it was sampled from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoggedQueries {
    /// How many there were.
    pub queries: u64,
    /// The addresses that they came from.
    pub resolvers: Askers,
    /// The client subnets that they named (RFC 7871).
    pub subnets: Askers,
    /// One query in so many was logged; the largest number, if that changed.
    pub sample: u32,
    /// Queries for any name that should be in the log for this time, and are not.
    pub dropped: u64,
    /// The first part of the time, if queries of it may be missing.
    pub gap: Option<LogGap>,
}

/// Who asked most.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Askers {
    /// Those with the most queries first; at most 1000.
    pub listed: Vec<Asker>,
    /// The queries of all others.
    pub others: u64,
}

/// A resolver or a client subnet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Asker {
    /// Its address or prefix.
    pub address: String,
    /// How often it asked.
    pub queries: u64,
    /// When it asked last, by the clock of the node.
    pub last_ms: u64,
}

/// A time of which a log may not have all queries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogGap {
    /// When it ends.
    pub until_ms: u64,
    /// The reason.
    pub why: String,
}

impl Askers {
    /// Lists `limit` of these, and adds the queries of the rest to `others`.
    pub fn most(mut all: Vec<Asker>, others: u64, limit: usize) -> Self {
        all.sort_unstable_by(|a, b| (b.queries, &a.address).cmp(&(a.queries, &b.address)));
        let rest: u64 = all.drain(limit.min(all.len())..).map(|asker| asker.queries).sum();
        Self { listed: all, others: others + rest }
    }
}
