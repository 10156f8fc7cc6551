//! The audit trail, in files of this node's data folder.
//!
//! ```text
//!  applied state --> follow --> writer --> audit/00000001.jsonl  00000002.jsonl ...
//!                                             |   a head line, then one record a line, synced
//!                     newest, verify <--------+   8 MiB at most, then the next
//! ```
//!
//! The records come from the state that every node applies, so that all nodes hold the same ones. A
//! record that a crash took from the end of a file is in the state still and is written again. A node
//! that joined late begins with the oldest record of the state that it was given; one that was away for
//! more than the state holds lacks the records between. [`Trail::verify`] says which; another node's
//! [`Trail::page`]s fill the [`Gap`], and are checked record by record before they are written.
//! [`Trail::delete_expired`] shortens the trail at its start.

mod expire;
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
mod gap_tests;
#[cfg(test)]
mod tests;
