//! The `gslbctl replay` command, which shows how the queries in a log would be answered with another traffic file.
//!
//! The nodes' own compiler and engine answer each query twice: with the current configuration, and with the other
//! traffic file, called the candidate. The report compares the answers.
//!
//! ```text
//! log: lines, dnstap, captures --> query --+--> the nodes' compiler and engine, for the current config --------+--> report
//!                                          `--> the same for the candidate ------------------------------------'
//! ```

mod command;
mod copies;
mod engine;
mod log;
mod report;

pub(crate) use command::Replay;
