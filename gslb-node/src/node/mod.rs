//! One running node: which parts it has, in which order they start, and how they end.
//!
//! ```text
//! identity -> sockets -> place data -> cluster -> serving -> DNS (once there is state)
//!                                        |  `-> probes -> reports
//!                                        `----> API
//! ```
//!
//! [`RunningNode`] lists every part. The parts know each other by channels only: the agreed state, the
//! place data and the serving set are watched, never asked for, so that none can hold up another.

pub(crate) mod local_status;
mod observing;
mod open_files;
mod opening;
mod removal;
mod running_node;
mod signals;
mod sockets;
pub(crate) mod start_error;

pub use crate::health::reports::sink as report_sink;
pub use gslb_serve::keep_no_large_blocks;
pub use running_node::RunningNode;
pub(crate) use signals::Signals;
pub use start_error::StartError;
