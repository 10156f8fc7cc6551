//! Connections to other nodes: HTTP/2 over mutual TLS. The `raft` and `follow` modules both create their clients with
//! `builder`, which presents this node's certificate and uses the caller's name resolver.
//!
//! ```text
//! raft (log, votes, snapshots)  --+
//!                                 +--> builder: this node's certificate, the caller's resolver
//! follow (feed, GeoIP files)    --+
//! ```

mod client;
mod current_clients;

pub(crate) use client::{ConnectionTimeouts, builder};
pub(crate) use current_clients::CurrentClients;
pub use gslb_identity::with_causes;
