//! Connections to other nodes: HTTP/2 over mutual TLS.
//!
//! ```text
//! raft (log, votes, snapshots)  --+
//!                                 +--> builder: this node's certificate, names by a book of their own
//! follow (feed, place files)    --+
//! ```

mod client;
mod current_clients;

pub(crate) use client::{Patience, builder};
pub(crate) use current_clients::CurrentClients;
pub use gslb_identity::with_causes;
