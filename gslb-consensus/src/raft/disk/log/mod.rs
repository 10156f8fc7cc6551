//! The Raft log and vote on disk.
//!
//! ```text
//!   openraft core ----- append, vote, truncate, purge -----> Writer (one thread, one order)
//!        |                                                      | one commit for all queued changes
//!        | reads                                                v
//!        +------> Cache (all entries not yet purged)        Database (redb, two-phase commit)
//!                                                               | then, and only then,
//!        <--------- callback: the change is durable ------------+
//! ```
//!
//! `DataDir` guards the data directory: only one process may use it, and only with the log that belongs to it. A log
//! that is missing, foreign, corrupt or older than the node's last vote is rejected with a specific [`OpenError`]. Such
//! a node must never vote again with the same ID. [`verify_data`] runs the same checks without modifying the directory.

mod data_dir;
mod database;
mod dir_lock;
mod inline;
mod log_file;
mod log_store;
mod open_error;
mod record;
mod verify;
mod writer;

#[cfg(test)]
mod damage_tests;
#[cfg(test)]
mod fault_tests;

pub use dir_lock::is_in_use;
pub use open_error::OpenError;
pub use verify::{DataReport, FileReport, NON_RAFT_ENTRIES, Verdict, verify_data};

pub(crate) use data_dir::DataDir;
pub(in crate::raft) use data_dir::cluster_of;
pub(in crate::raft) use database::read_entries;
pub(crate) use database::{is_as_restored, last_entry, reset_log, write_restored};
pub(in crate::raft) use dir_lock::lock;
pub(crate) use log_store::LogStore;
