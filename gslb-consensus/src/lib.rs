//! How the nodes come to agree: commands go to every node in one order, and on to observers.
//!
//! ```text
//! background  threads for blocking work
//! dial    calls to other nodes, as all that make them begin
//! follow      the feed on its way: the side that feeds, the side that follows
//! raft        openraft, storage and transport: how commands reach every node in one order
//! trail       all records of the audit trail, in files of this node
//! ```
//!
//! What they agree on is in crates of its own: `gslb-model` (what is declared), `gslb-state` (what commands make of
//! it), `gslb-identity` (who is who) and `gslb-backup`. Only [`raft`] imports openraft.

#![allow(
    clippy::cast_possible_truncation,
    reason = "numbers are read within their declared bounds"
)]

pub mod background;
pub mod dial;
pub mod follow;
pub mod raft;
pub mod trail;
