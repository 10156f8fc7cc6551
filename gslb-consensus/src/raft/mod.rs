//! Replicates commands to every member in the same order, using openraft with this project's storage and transport.
//!
//! ```text
//!            Cluster (the handle) -- propose, watch, status, linearizable, add_node, peer
//!               |
//!   changes --> core <-- supervisor (starts and restarts Raft) ------> leader: the leader's tasks
//!               |
//!            openraft ----- disk::log  log and vote (redb)
//!               |     \---- machine    the state in memory; snapshot files; view = the published state
//!               |
//!   transport: network --> client --> HTTP/2 over mutual TLS --> listener --> routes of the other node
//! ```
//!
//! As the disk of the data directory fills up, `space_keeper` takes the steps defined in `space`: it transfers
//! leadership, and stops Raft before a write can fail. `write_latency` detects a slow disk, and `from_memory`
//! keeps a node current that cannot write. `quorum` defines when a node has a quorum. `search` lets nodes without
//! a quorum find nodes whose address has changed. [`restore()`] restarts a cluster from a [`gslb_backup`], and
//! [`verify_data`] checks a data directory without modifying it. `takeover` lets the surviving members continue without
//! the lost majority, in the running process. `agreement` detects members that have committed different logs.
//! `acceptance` keeps a node that has lost its data from voting, until an admin readmits it.
//!
//! `large_config` sends a large configuration in chunks, as a difference from the previous configuration. `simulation`
//! runs the same node on a simulated network, disk and clock.
//!
//! This module is the only importer of openraft, which sees only bytes. Commands are [`gslb_state`] envelopes, and
//! stored entries and messages use the versioned layouts in `wire` and `messages`. Raft runs on its own threads. If it
//! fails or panics, only writes are delayed, because DNS answers come from the last applied state.

mod acceptance;
mod agreement;
mod changes;
mod cluster;
mod core;
mod disk;
mod emergency;
mod errors;
mod leader;
mod machine;
mod observer;
mod quorum;
mod start;
mod status;
mod supervisor;
mod takeover;
mod timers;
mod transport;
mod types;
mod view;

#[doc(hidden)]
pub mod simulation;

#[cfg(test)]
mod cluster_tests;
#[cfg(test)]
mod feed_tests;
#[cfg(test)]
mod test_cluster;
#[cfg(test)]
mod upgrade_tests;

pub use crate::follow::FeedStatus;
pub use acceptance::Acceptance;
pub use changes::propose::Origin;
pub use cluster::{Cluster, ClusterConfig, Gate};
pub use disk::log::{
    DataReport, FileReport, NON_RAFT_ENTRIES, OpenError, Verdict, is_in_use, verify_data,
};
pub use disk::restore::{Restore, RestoreError, Restored, restore};
pub use disk::space::{SpaceLimits, free_bytes};
pub use emergency::EmergencyRequest;
pub use errors::{PeerError, ProposeError, ReadError, StartError, TransferError};
pub use leader::wall_clock::{Reading, WallClock};
pub use observer::FeedConfig;
pub use status::{Member, RaftStatus, Role};
pub use takeover::{
    ChoicePlan, SideConflict, Survivor, TakeoverError, TakeoverPlan, TakeoverStatus,
};
pub use timers::Timers;
pub use transport::peer_client::PeerClient;
