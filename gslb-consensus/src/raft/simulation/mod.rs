//! Runs the production node on a network, disk and clock that a test provides. The test's `Transport` replaces HTTP
//! over TLS, and its `Disk` replaces the log file.
//!
//! ```text
//!   start ---> Cluster (the real one: log, state machine, snapshots, supervisor, tasks of the leader)
//!                |   \
//!     Transport <+    +----> Disk     replace HTTP over TLS and the log file
//!      |  a Call                      (see `World`)
//!      v
//!   Routes of the other node           observe_raft ---> RaftObservation, for invariant checks
//! ```
//!
//! This module is hidden from the documentation but always compiled, so that simulations test the product itself rather
//! than a build with different features. The only cost in production is one conditional branch per message, per command
//! and per start.
//!
//! The runtime has one thread and usually a paused clock. Blocking work runs inline, so that simulated time stands
//! still during it.

mod disk;
mod fault_injector;
mod observation;
mod start;
mod transport;

pub use disk::Disk;
pub use fault_injector::{FaultInjector, force_voters};
pub use observation::{EntrySummary, RaftObservation, observe_raft};
pub use start::{World, crash, start};
pub use transport::{
    Call, CallFuture, CallResult, DeliveryError, OpenFuture, ResponseStream, Routes, Transport,
};

pub(super) use disk::Backend;
pub(super) use transport::deliver_request;
