//! The operators' API, under /v1, on its own listener with mutual TLS.
//!
//! ```text
//! socket -> http (TLS, caller, role, rate limit) -> routes -> changes, config, cluster -> Raft
//!                                                         |-> status, warnings: all features together
//!                                                         `-> the handlers of one feature
//! ```
//!
//! `gslb-api` has the JSON of every answer; `gslbctl` reads the same types. [`Control`] is the state of
//! the routers. Who asks shows a certificate of the cluster or a bearer token (`http::token`), and needs a role:
//! every role reads, and what a change needs is looked up here first and decided when it applies. Nodes
//! may only read. Only `/livez` and `/readyz` answer everybody. A caller that sends the headers
//! `gslb-client` and `gslb-seq` may retry: the same request never applies twice (`http::repeats`).
//!
//! Reads are local to the node that is asked, and as old as `age_ms` says; `?consistency=linearizable`
//! asks the leader first, and fails without a quorum. `/v1/status` and `/v1/wait` ask all nodes.

mod changes;
mod cluster;
mod config;
mod http;
mod routes;
mod state;
mod status;
mod warnings;

#[cfg(test)]
pub(crate) mod tests;

pub(crate) use http::listener::{serve_plain, serve_tls};
pub(crate) use routes::{operator_routes, peer_routes, probe_routes};
pub(crate) use state::{Control, ControlSlot};
