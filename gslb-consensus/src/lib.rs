//! Replication: delivers commands to every member in the same order, and feeds the resulting state to observers.
//!
//! ```text
//! background  threads for blocking work
//! dial    calls to other nodes, as all that make them begin
//! follow      the feed on its way: the side that feeds, the side that follows
//! raft        openraft, storage and transport: how commands reach every node in one order
//! trail       all records of the audit trail, in files of this node
//! ```
//!
//! The replicated data is defined in separate crates: `gslb-model` (the configuration), `gslb-state` (the state and the
//! commands that change it), `gslb-identity` (certificates and keys) and `gslb-backup`. Only [`raft`] imports openraft.

#![allow(
    clippy::cast_possible_truncation,
    reason = "numbers are read within their declared bounds"
)]

pub mod background;
pub mod dial;
pub mod follow;
pub mod raft;
pub mod trail;
