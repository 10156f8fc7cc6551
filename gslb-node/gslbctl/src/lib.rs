//! `gslbctl`, the command-line client for operators.
//!
//! ```text
//! cli (argument parser) -> one file for each command --> client (any node, with failover)
//!                               |            |                     |
//!          session (cluster and credentials) |                 gslb-api
//!                                            +--> change: previews, sends and waits, for all commands
//!                                            +--> print: tables for people, JSON for programs
//! ```
//!
//! To add a command, create a file with its arguments, its help text and its `run` method, and add a variant to the
//! `commands!` list of its group. A top-level command also needs a row in `cli/overview.rs`.
//!
//! Exit codes: 0 for success, 1 for failure, 2 for invalid usage or context. Results go to standard output and errors
//! to standard error; both are JSON if `--json` is given.
//!
//! This crate contains no daemon code and does not require Linux. Platform-specific code is behind `cfg` attributes.

#[macro_use]
mod commands;

mod access;
mod anycast;
mod app;
mod busy;
mod change;
pub mod cli;
pub mod client;
pub mod cluster;
mod compare;
pub mod config;
mod confirm;
mod console;
pub mod context;
mod delegation;
mod dnssec;
mod doctor;
mod drill;
mod emergency;
pub mod error;
mod geo;
mod import;
mod input;
mod key;
mod latency;
mod message;
mod monitor;
pub mod node;
mod notify;
pub mod print;
mod read;
mod record;
mod replay;
mod rule;
mod runbook;
mod secondary;
pub mod session;
mod shell;
mod show;
pub mod snapshot;
mod sso;
#[cfg(test)]
mod test_replies;
mod top;
mod traffic;
mod values;
mod zone;

pub use cli::run;
pub use console::ConsoleSite;
pub use error::{ConnectError, CtlError, Result};
pub use session::Session;
#[doc(hidden)]
pub use show::status::render_status;
pub use snapshot::{Restore, SnapshotRestore};
