//! Takeovers as operators see them. `gslb_consensus` carries out a takeover, and rejoins the nodes that return.
//!
//! ```text
//! gslbctl cluster take-over, choose -> routes: role, cluster name, reason -> Cluster
//! replicated state, this node's conflicts -> overview -> gslbctl cluster takeovers, metrics
//!                                                    `-> warnings -> status
//! ```

pub(crate) mod overview;
pub(crate) mod routes;
pub(crate) mod warnings;
