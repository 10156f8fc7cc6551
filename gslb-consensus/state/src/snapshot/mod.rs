//! Snapshots of the state in every released format, and restoring a cluster from a backup.

mod format;
mod format_3;
mod restore;

#[cfg(test)]
mod golden_tests;

pub use restore::RestoreDetails;
