//! Replication: delivers commands to every member in the same order, and feeds the resulting state to observers.
//!
//! ```text
//! background  threads for blocking work
//! crash_file  the record of work in progress, from which the next start counts a crash
//! dial        HTTP clients for calls to other nodes
//! disk_watch  the detection of a disk that hangs
//! emergency   the changes that a node has accepted or received without a quorum
//! follow      the feed to observers: sending and receiving side
//! pieces      the compressed pieces in which large objects cross the network
//! raft        openraft, storage and transport: how commands reach every node in one order
//! trail       the complete audit trail, in local files
//! ```
//!
//! The replicated data is defined in separate crates: `gslb-model` (the configuration), `gslb-state` (the state and the
//! commands that change it), `gslb-identity` (certificates and keys) and `gslb-backup`. Only [`raft`] imports openraft.

#![allow(
    clippy::cast_possible_truncation,
    reason = "numbers are read within their declared bounds"
)]

pub mod background;
pub mod crash_file;
pub mod dial;
pub mod disk_watch;
pub mod emergency;
pub mod follow;
mod pieces;
pub mod raft;
pub mod trail;
