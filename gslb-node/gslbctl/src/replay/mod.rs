//! `gslbctl replay`: what the queries of a log would have got from another traffic file.
//!
//! ```text
//! log: lines, dnstap, captures --> query --+--> the nodes' compiler and engine, for the configuration of now --+--> report
//!                                          `--> the same for the candidate ------------------------------------'
//! ```

mod command;
mod engine;
mod log;
mod report;

pub(crate) use command::Replay;
