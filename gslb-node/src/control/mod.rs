//! The operators' API, under /v1, on its own listener with mutual TLS.
//!
//! ```text
//! socket -> http (handshake, who, role, how often) -> changes -> Cluster <- dns_requests
//!                                                  -> reads, warnings
//!                                                       ^-- peers: what each node says of itself
//! ```
//!
//! `gslb-api` has the JSON of every answer; `gslbctl` reads the same types. [`Api`] is what a node gives
//! the routes. Who asks shows a certificate of the cluster or a bearer token (`http::token`), and needs a role:
//! every role reads, and what a change needs is looked up here first and decided when it applies. Nodes
//! may only read. Only `/livez` and `/readyz` answer everybody. A caller that sends the headers
//! `gslb-client` and `gslb-seq` may retry: the same request never applies twice (`http::repeats`).
//!
//! Reads are local to the node that is asked, and as old as `age_ms` says; `?consistency=linearizable`
//! asks the leader first, and fails without a quorum. `/v1/status` and `/v1/wait` ask all nodes.

pub(crate) mod api;
pub(crate) mod changes;
pub(crate) mod cluster;
mod config;
pub(crate) mod http;
mod routes;
pub(crate) mod status;
mod warnings;

#[cfg(test)]
pub(crate) mod tests;

pub use crate::backups::archive::archive_of;
pub(crate) use crate::context::caller::Operator;
pub(crate) use crate::context::consistency::now_ms;
pub(crate) use crate::context::error::{ApiError, Result};
pub(crate) use crate::context::extract::{Body, Params, Text};
pub(crate) use crate::context::reports::EVERY as OBSERVER_REPORTS_EVERY;
pub(crate) use crate::geoip::routes::PEER_PATH as PLACE_DATA_PEER_PATH;
pub(crate) use crate::zones::requests::DnsRequests;
pub use api::{Api, ApiParts, ApiSlot, LocalStatus};
pub(crate) use http::authenticate::Who;
pub use http::listener::{serve_plain, serve_tls};
pub use routes::{operator_routes, peer_routes, probe_routes};
