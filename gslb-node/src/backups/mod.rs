//! Backups of the replicated state.
//!
//! ```text
//! state, GeoIP files -> archive -+-> GET /v1/snapshot
//!                                `-> schedule: the backup directory -> report, metrics
//! ```

pub(crate) mod archive;
pub(crate) mod schedule;
