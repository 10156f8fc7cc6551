//! The node.
//!
//! ```text
//! QUERY   socket -> gslb-serve -> gslb-data-path -> Send | Drop | Slow
//! CHANGE  control -> Command -> raft -> apply -> compile -> publish
//! PROBE   probe::scheduler -> check -> verdict -> reporter -> raft
//! ```
//!
//! Each layer uses only those to its left:
//! `probe, telemetry, config < query_log < anycast, control < transfers < leader < node < demo, cli`.

#![cfg(target_os = "linux")]

pub mod anycast;
pub mod cli;
pub mod config;
pub mod control;
pub mod demo;
pub mod hosts;
pub mod join;
mod leader;
pub mod node;
pub mod probe;
pub mod query_log;
pub mod telemetry;
mod transfers;

/// Entry points to private parsers for the fuzz targets in `tests/fuzz`. This is not a stable API.
///
/// Each function is defined next to its parser, so that the parser's module stays private.
#[doc(hidden)]
#[derive(Debug)]
pub struct Fuzzing;
