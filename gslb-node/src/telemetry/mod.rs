//! Logging with `tracing`, and metrics for Prometheus.
//!
//! ```text
//! tracing events ------> log      a human-readable line, or one JSON object
//! probes, compilation -> Metrics  counted when they happen
//! other values --------> Source   read at each scrape: the data path has its own counters
//! ```
//!
//! Every metric name starts with `gslb_`. Label values are bounded: there are labels for type, code, region and
//! endpoint, but never for client or name.

mod exposition;
mod log;
mod log_queue;
mod metrics;

pub use exposition::{Exposition, Labels, Source, by};
pub use log::start_log;
pub(crate) use log::{dropped_log_lines, flush_log, print_error};
pub use metrics::Metrics;
