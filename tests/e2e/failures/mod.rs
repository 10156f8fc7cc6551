//! Tests of node failures.
//!
//! The tests kill, pause, overload or partition nodes, and check that answers continue and no accepted change is lost.

pub(crate) mod crashes;
pub(crate) mod disk;
mod emergency;
mod frozen;
mod large_changes;
mod linearizability;
mod partitions;
mod sites;
pub(crate) mod takeover;
