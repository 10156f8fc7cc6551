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
mod audit;
mod backups;
mod capacity;
mod certificates;
pub mod cli;
mod compiling;
pub mod config;
mod context;
pub mod control;
pub mod demo;
mod dns;
mod dnssec;
mod drills;
mod fallback;
mod geoip;
mod health;
pub mod hosts;
pub mod join;
mod latency;
mod leader;
mod members;
pub mod node;
pub mod probe;
pub mod query_log;
mod serving;
pub mod telemetry;
mod trial;
mod tsig;
mod watched_files;
mod zones;
