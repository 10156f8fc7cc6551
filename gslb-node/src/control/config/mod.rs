//! API handlers for the declared configuration. A new configuration comes from a traffic file, an undo or a restore. It
//! is compared with the current configuration, and then previewed or proposed to the cluster.
//!
//! ```text
//! traffic file -> apply ---> replace -> stale_export, admission -> preview or commit -> diff, notes
//! history: undo, restore ----^
//! ```

pub(crate) mod apply;
pub(crate) mod apps;
mod diff;
mod dynamic_records;
pub(crate) mod export;
mod failover_notes;
pub(crate) mod history;
mod movement;
mod notes;
pub(super) mod old_meaning;
pub(super) mod plain_undo;
mod replace;
pub(crate) mod revision;
mod rollback;
mod stale_export;
