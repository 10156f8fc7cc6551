//! Backup files. A backup holds one committed state, with a metadata header and a checksum.
//!
//! ```text
//! "GSLBBAK1" | metadata length u32 | metadata (TOML) |                        state length u64 | state | SHA-256
//! "GSLBBAK2" | metadata length u32 | metadata (TOML) | length u64 | secrets | state length u64 | state | SHA-256
//! "GSLBBAK3" | length u64 | a backup of format 1 or 2 | count u64 | GeoIP files | SHA-256
//!              a GeoIP file: its SHA-256 | length u64 | name | length u64 | content
//! "GSLBBAK4", "GSLBBAK5": the same layout
//! Each final SHA-256 covers all preceding bytes.
//! ```
//!
//! The state is the output of `State::encode()`. The secrets are a separate `State`, encrypted with the cluster key.
//! The inner backup has format 1 if there are no secrets. GeoIP files are streamed and never held in memory.
//!
//! A backup contains only the replicated state and the GeoIP files. It has no key, certificate, Raft vote or log. The
//! restoring node supplies its own identity; see `raft::restore`.

mod archive;
mod discarded;
mod error;
mod file;
mod secrets;

pub use archive::{Archive, BackupFile, PendingBackup};
pub use discarded::save_discarded;
pub use error::BackupError;
pub use file::{About, Backup};
