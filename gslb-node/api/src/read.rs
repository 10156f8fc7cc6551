//! The consistency and freshness of reads.

use serde::{Deserialize, Serialize};

/// The consistency level of a read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Consistency {
    /// Reads the queried node's own state. This is always possible, and the response reports the state's age.
    #[default]
    Local,
    /// Includes every change accepted before the request. Fails without a quorum.
    Linearizable,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ReadParams {
    /// The consistency level of the read.
    #[serde(default)]
    pub consistency: Consistency,
}

/// The freshness of a response, reported next to its revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ReadLabel {
    /// The consistency level of the read.
    pub consistency: Consistency,
    /// The maximum staleness of the response, in ms. The response includes every change that is older than this. The
    /// value is null if the node has not reached a quorum since it started.
    pub age_ms: Option<u64>,
    /// The age of measurements such as query rates and node reports, in ms. Only a large cluster reuses them, and the
    /// field is absent below 1 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub measured_ms_ago: Option<u64>,
}

impl ReadLabel {
    pub fn new(consistency: Consistency, age_ms: Option<u64>) -> Self {
        Self { consistency, age_ms, measured_ms_ago: None }
    }
}
