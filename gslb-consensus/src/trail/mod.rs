//! The audit trail, stored in files in this node's data directory.
//!
//! ```text
//!  applied state --> follow --> writer --> audit/00000001.jsonl  00000002.jsonl ...
//!                                             |   a header line, then one record per line, synced
//!                     newest, verify <--------+   a new file starts after 8 MiB
//! ```
//!
//! The records come from the replicated state, so all nodes hold the same records. If a crash removes a record from the
//! end of a file, the record is still in the state and is written again.
//!
//! A node that joins late starts with the oldest record in the state that it receives. A node that misses more records
//! than the state holds has a gap. [`Trail::verify`] reports missing records. Another node's [`Trail::page`]s fill the
//! [`Gap`], and every record is verified before it is written. [`Trail::delete_expired`] removes records from the start
//! of the trail. After a takeover, `fork` sets aside the files that belong to another side.

mod expire;
mod fork;
mod gap;
mod insert;
mod line;
mod read;
mod trail_handle;
mod verify;
mod writer;

pub use gap::{FillError, Gap};
pub use trail_handle::Trail;

#[cfg(test)]
mod expire_tests;
#[cfg(test)]
mod fork_tests;
#[cfg(test)]
mod gap_tests;
#[cfg(test)]
mod tests;
