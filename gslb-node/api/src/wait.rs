//! Types for waiting until the nodes serve a revision.

use super::RevisionText;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The longest timeout of one `GET /v1/wait` request, in ms.
pub const WAIT_MS_MAX: u64 = 300_000;

/// The parameters of `GET /v1/wait`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct WaitParams {
    /// The revision to wait for, such as `1.42`.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    /// The maximum time to wait, such as `10s`, at most 5m.
    #[serde(default = "ten_seconds")]
    pub timeout: String,
}

fn ten_seconds() -> String {
    "10s".to_owned()
}

/// The parameters of `GET /v1/node`. Without parameters, the node responds immediately.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct NodeParams {
    /// Delays the response until the node serves this revision.
    pub at_least: Option<String>,
    /// The maximum time to wait for `at_least`, in ms, at most 3000.
    #[serde(default)]
    pub wait_ms: u64,
}

/// The response to `GET /v1/wait`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct WaitReply {
    /// Whether every node that was reachable within the last 5 s serves the revision.
    pub done: bool,
    /// The revision that was waited for.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    /// The time spent waiting, in ms.
    pub waited_ms: u64,
    /// The names of the nodes that serve the revision.
    pub serving: Vec<String>,
    /// The reachable nodes that do not serve the revision yet.
    pub behind: Vec<NodeBehind>,
    /// The names of the nodes that have been unreachable for 5 s. The request did not wait for them.
    pub silent: Vec<String>,
}

/// A node that does not serve a revision yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct NodeBehind {
    /// The name of the node.
    pub name: String,
    /// The revision that the node last reported serving, such as `1.41`.
    pub served: Option<String>,
}
