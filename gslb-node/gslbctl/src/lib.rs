//! `gslbctl`: the command line for operators.
//!
//! ```text
//! cli (what was typed) --> one file for each command --> client (any node, the next if it is silent)
//!                               |            |                     |
//!          session (which cluster, who asks) |                 gslb-api
//!                                            +--> change: previews, sends and waits, for all of them
//!                                            +--> print: tables for people, JSON for programs
//! ```
//!
//! A new command is a file with its arguments, its help and its `run`, and a row where its topic lists its commands.
//!
//! Exit codes: 0 done; 1 failed; 2 wrong usage or context. What is asked for goes to standard output,
//! what went wrong to standard error, in JSON too if `--json` is given.
//!
//! Nothing of a node is in here, and nothing of Linux: what differs by system stands behind `cfg`.

#[macro_use]
mod commands;

mod access;
mod anycast;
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
pub mod error;
mod geo;
mod import;
mod input;
mod key;
mod latency;
mod message;
mod monitor;
pub mod node;
pub mod print;
mod read;
mod record;
mod replay;
mod rule;
mod secondary;
pub mod session;
mod shell;
mod show;
pub mod snapshot;
mod top;
mod traffic;
mod values;
mod zone;

pub use cli::run;
pub use console::ConsoleSite;
pub use error::{ConnectError, CtlError, Result};
pub use session::Session;
pub use snapshot::{Restore, SnapshotRestore};
