//! A backup: one agreed state in one file, which says what it is and proves that it is whole.
//!
//! ```text
//! "GSLBBAK1" | about length u32 | about (TOML) |               state length u64 | state | SHA-256 of all before
//! "GSLBBAK2" | about length u32 | about (TOML) | length u64 | secrets | state length u64 | state | SHA-256
//! "GSLBBAK3" | length u64 | a backup of format 1 or 2 | count u64 | GeoIP files | SHA-256
//!              a GeoIP file: its SHA-256 | length u64 | name | length u64 | content
//! ```
//!
//! The state is `State::encode()`; the secrets are a state of their own, sealed under the cluster's key. The first
//! format is written while there are none, and the third only if there are rolled-out GeoIP files. These files are
//! streamed and never held in memory.
//!
//! A backup holds the replicated state and those files, and nothing else: no key, no certificate, no vote, no log.
//! Whoever restores it brings the identity of the node that it is to live on. `raft::restore` does that.

mod archive;
mod error;
mod file;
mod secrets;

pub use archive::{Archive, BackupFile, PendingBackup};
pub use error::BackupError;
pub use file::{About, Backup};
