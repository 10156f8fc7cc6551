//! The place data that was rolled out to all nodes.
//!
//! ```text
//! RollOutPlaces: files -> next                    the nodes fetch and load them
//! UsePlaces:     active -> before, next -> active  once every node that the leader hears has loaded them
//! ```
//!
//! Only names and hashes of files are agreed on; the nodes hand the files on among themselves.

mod roll_out_places;
mod use_places;

pub use roll_out_places::RollOutPlaces;
pub use use_places::UsePlaces;

use crate::feed::PlaceFile;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlaceData {
    /// What all nodes answer by.
    pub active: Rollout,
    pub next: Option<Rollout>,
    /// The files before the active ones, for a rollback; none: there was one, or nothing was rolled out yet.
    pub before: Option<Vec<PlaceFile>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rollout {
    /// None: each node uses the files of its own configuration.
    pub files: Vec<PlaceFile>,
    pub by: String,
    pub reason: String,
    /// When it was asked for, or became active, agreed ms.
    pub at_ms: u64,
    /// Log index at which it was asked for.
    pub index: u64,
}

impl PlaceData {
    /// Returns the file lists of the pending, the active and the previous rollout, in this order.
    pub fn file_sets(&self) -> impl Iterator<Item = &[PlaceFile]> {
        let next = self.next.as_ref().map(|next| &next.files);
        let sets = [next, Some(&self.active.files), self.before.as_ref()];
        sets.into_iter().flatten().map(Vec::as_slice).filter(|files| !files.is_empty())
    }
}

/// File names for people.
pub fn names(files: &[PlaceFile]) -> String {
    if files.is_empty() {
        return "the files of each node".to_owned();
    }
    files.iter().map(|file| file.name.as_str()).collect::<Vec<_>>().join(", ")
}
