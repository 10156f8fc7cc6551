//! The GeoIP database that is rolled out to all nodes. A rollout has two steps: the nodes first fetch and load the new
//! files, and then all switch to them. The previous files are remembered for a rollback.
//!
//! ```text
//! RollOutPlaces: files -> next                    the nodes fetch and load them
//! UsePlaces:     active -> before, next -> active  once every node that the leader reaches has loaded them
//! ```
//!
//! Only file names and hashes are replicated. The nodes transfer the files among themselves.

mod activate_rollout;
mod start_rollout;

pub use activate_rollout::UsePlaces;
pub use start_rollout::RollOutPlaces;

use crate::feed::GeoIpFileInfo;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GeoIpRollouts {
    /// The rollout that all nodes currently use for answers.
    pub active: Rollout,
    pub next: Option<Rollout>,
    /// The previously active files, kept for a rollback. `None` after a rollback or before the first rollout.
    pub before: Option<Vec<GeoIpFileInfo>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rollout {
    /// The database files. If empty, each node uses the files from its own configuration.
    pub files: Vec<GeoIpFileInfo>,
    pub by: String,
    pub reason: String,
    /// Time of the rollout request, in ms of cluster time. Once the rollout is active, this is the time of its
    /// activation.
    pub at_ms: u64,
    /// Log index at which the rollout was requested.
    pub index: u64,
}

impl GeoIpRollouts {
    /// Returns the file lists of the pending, the active and the previous rollout, in this order.
    pub fn file_sets(&self) -> impl Iterator<Item = &[GeoIpFileInfo]> {
        let next = self.next.as_ref().map(|next| &next.files);
        let sets = [next, Some(&self.active.files), self.before.as_ref()];
        sets.into_iter().flatten().map(Vec::as_slice).filter(|files| !files.is_empty())
    }
}

/// Returns the file names as a human-readable list.
pub fn names(files: &[GeoIpFileInfo]) -> String {
    if files.is_empty() {
        return "the files of each node".to_owned();
    }
    files.iter().map(|file| file.name.as_str()).collect::<Vec<_>>().join(", ")
}
