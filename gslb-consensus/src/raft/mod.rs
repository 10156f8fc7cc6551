//! How commands reach every node in one order: openraft, its storage and its transport.
//!
//! ```text
//!            Cluster (the handle) -- propose, watch, status, linearizable, add_node, peer
//!               |
//!   changes --> core <-- supervisor (starts Raft, starts it again) --> leader: tasks of who leads
//!               |
//!            openraft ----- disk::log  log and vote (redb)
//!               |     \---- machine    the state in memory; snapshot files; view = what is published
//!               |
//!   transport: network --> client --> HTTP/2 over mutual TLS --> listener --> routes of the other node
//! ```
//!
//! As the disk of the data folder runs full, `space_keeper` takes the steps of `space`: the lead goes
//! to another node and Raft stops before a write fails. `write_latency` tells a disk that is slow. By
//! `search` nodes without a quorum find others that have moved.
//! [`restore()`] begins a cluster again from a [`gslb_backup`], and [`verify_data`] looks at a data
//! folder without a change.
//!
//! A large configuration comes by `large_config` in chunks, and by what it changes of the one before.
//! `simulation` starts the same node on a network, disk and clock that are made of code.
//!
//! This folder is the only importer of openraft, which sees bytes alone: commands are envelopes of
//! [`gslb_state`], stored entries and messages are layouts of `wire` and `messages`, all with
//! versions of their own. It runs on threads of its own and may fail or panic without the node noticing more
//! than that writes wait: what is answered to the world comes from the last applied state.

mod changes;
mod cluster;
mod core;
mod disk;
mod errors;
mod founding;
mod leader;
mod machine;
mod observer;
mod start;
mod status;
mod supervisor;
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

pub use crate::follow::FeedStatus;
pub use changes::propose::Origin;
pub use cluster::{Cluster, ClusterConfig, Gate};
pub use disk::log::{
    DataReport, FileReport, NOT_OF_RAFT, OpenError, Verdict, is_in_use, verify_data,
};
pub use disk::restore::{Restore, RestoreError, Restored, restore};
pub use disk::space::{SpaceLimits, free_bytes};
pub use errors::{PeerError, ProposeError, ReadError, StartError, TransferError};
pub use leader::wall_clock::{Reading, WallClock};
pub use observer::FeedConfig;
pub use status::{Member, RaftStatus, Role};
pub use timers::Timers;
pub use transport::peer_client::PeerClient;
