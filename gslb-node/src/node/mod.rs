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

mod backups;
mod certificates;
mod compiling;
mod cookies;
mod demand;
mod dns;
mod dns_certificate;
mod fallback;
mod fed_signatures;
mod freshness;
mod local_status;
mod observing;
mod open_files;
mod opening;
mod own_probes;
mod parent_watch;
mod pending_builds;
mod place_feed;
mod place_files;
mod place_rollout;
mod place_tables;
mod place_wait;
mod removal;
mod renewal;
mod reports;
mod running_node;
mod scrape;
mod served_keys;
mod serving;
mod shortages;
mod signals;
mod signature_file;
mod signature_validity;
mod signatures;
mod signatures_end;
mod sockets;
mod start_error;
mod trial;
mod watched_files;
mod zone_keys;

pub use gslb_serve::keep_no_large_blocks;
pub use reports::sink as report_sink;
pub use running_node::RunningNode;
pub(crate) use signals::Signals;
pub use start_error::StartError;
