//! The operators' API, under /v1, on its own listener with mutual TLS.
//!
//! ```text
//! socket -> http (TLS, caller, role, rate limit) -> routes -> changes, config, cluster -> Raft
//!                                                         |-> status, warnings: all features together
//!                                                         `-> the handlers of one feature
//! ```
//!
//! `gslb-api` defines the JSON of every reply, and `gslbctl` reads the same types. [`Control`] is the state of the
//! routers.
//!
//! A caller presents a certificate of the cluster or a bearer token (`http::token`), and needs a role. Every role
//! except `reporter` may read. The role that a change requires is checked here first, and again when the change is
//! applied. Nodes may only read. Only `/livez`, `/readyz` and `/join` are open to unauthenticated callers. A caller
//! that sends the headers `gslb-client` and `gslb-seq` may retry safely, because the same request never applies twice
//! (`http::repeats`).
//!
//! Reads use the local state of the node, whose age is reported as `age_ms`. With `?consistency=linearizable` the node
//! contacts the leader first, and fails without a quorum. `/v1/status` and `/v1/wait` query all nodes.

pub(crate) mod admission;
pub(crate) mod changes;
mod cluster;
mod config;
mod http;
mod routes;
mod state;
pub(crate) mod status;
mod warnings;

#[cfg(test)]
pub(crate) mod live;

pub(crate) use http::listener::{serve_plain, serve_tls};
pub(crate) use routes::{operator_routes, peer_routes, probe_routes};
pub(crate) use state::{Control, ControlSlot};
