//! Starts and stops the components of a node in the right order.
//!
//! ```text
//! identity -> sockets -> GeoIP data -> cluster -> serving -> DNS (once there is state)
//!                                        |  `-> probes -> reports
//!                                        `----> API
//! ```
//!
//! `wiring` creates the features, and [`RunningNode`] starts and stops their tasks. The replicated state, the GeoIP
//! data and the serving set pass through watch channels, so that no task can block another. A witness starts
//! only the cluster and the API.

mod free_memory;
mod observing;
pub(crate) mod open_files;
mod opening;
mod removal;
mod running_node;
mod signals;
mod sockets;
mod start_error;
pub(crate) mod wiring;
mod witness;

pub use crate::health::reports::sink as report_sink;
pub use crate::health::{own_probes::OwnProbes, uplink::watch_uplink};
pub use crate::serving::freshness::{catch_up, mark_stale};
pub use gslb_serve::limit_malloc_thresholds;
pub use running_node::RunningNode;
pub(crate) use signals::Signals;
pub use start_error::StartError;
