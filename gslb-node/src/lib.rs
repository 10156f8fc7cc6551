//! The `gslb-node` daemon.
//!
//! ```text
//! QUERY   socket -> gslb-serve -> gslb-data-path -> Send | Drop | Slow
//! CHANGE  control -> Command -> raft -> apply -> compile -> publish
//! PROBE   probe::scheduler -> check -> verdict -> reporter -> raft
//! ```
//!
//! Each feature has one directory with its state, routes, leader task, warnings and metrics, on top of `context`.
//! Above the features are `control` (HTTP), `leader` (one loop) and `node` (start and stop). The table in
//! `tests/tidy/layers.rs` lists the modules that each module may use.

#![cfg(target_os = "linux")]

mod age_guard;
pub mod anycast;
mod audit;
mod backups;
mod capacity;
mod certificates;
pub mod cli;
mod compiling;
pub mod config;
mod context;
mod control;
mod day_files;
pub mod demo;
mod dns;
mod dnssec;
mod drills;
mod emergency;
mod fallback;
mod features;
mod geoip;
mod health;
pub mod hosts;
mod incidents;
pub mod join;
mod latency;
mod leader;
mod members;
pub mod node;
mod outbound;
mod outcomes;
pub mod probe;
mod probe_first;
pub mod query_log;
mod rollback;
mod serving;
#[cfg(test)]
mod situations;
mod sso;
mod table_cache;
mod takeover;
pub mod telemetry;
mod trial;
mod tsig;
mod watched_files;
mod webhooks;
mod zones;

/// Entry points to private code for the fuzz targets and the model test. This is not a stable API.
///
/// Each function is defined next to that code, so that its module stays private.
#[doc(hidden)]
#[derive(Debug)]
pub struct Fuzzing;
