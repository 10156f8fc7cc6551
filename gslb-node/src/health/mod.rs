//! Connects the probes of this node to the cluster, the API and the metrics.
//!
//! ```text
//! probe -> verdicts -> reports -> Raft -> committed health -> routes, warnings
//!      |           `-> own_probes: verdicts that apply without a quorum -> serving
//!      `-> measurements -> routes, metrics, capacity
//! ```

pub(crate) mod own_probes;
pub(crate) mod reports;
pub(crate) mod routes;
pub(crate) mod secret_headers;
pub(crate) mod warnings;
