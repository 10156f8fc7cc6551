//! The transport between nodes: HTTP/2 over mutual TLS.
//!
//! ```text
//!  network (Raft), peer_client (the daemon) --> client --> [relay] --> listener --> routes
//!         `-- a large body: upload --> its pieces, then a manifest -----------------> inbox
//! ```

pub(in crate::raft) mod address_book;
pub(in crate::raft) mod client;
pub(in crate::raft) mod download;
pub(in crate::raft) mod inbox;
pub(in crate::raft) mod links;
pub(in crate::raft) mod listener;
pub(in crate::raft) mod lost_entries;
pub(in crate::raft) mod messages;
pub(in crate::raft) mod network;
pub(in crate::raft) mod peer_client;
pub(in crate::raft) mod relay;
pub(in crate::raft) mod routes;
pub(in crate::raft) mod search;
pub(in crate::raft) mod upload;
pub(in crate::raft) mod wire;

#[cfg(test)]
mod live;
#[cfg(test)]
mod proxy;
#[cfg(test)]
pub(in crate::raft) mod tests;
