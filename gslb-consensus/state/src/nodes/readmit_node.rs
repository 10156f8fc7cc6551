//! Readmits a member that has lost its data directory.

use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Retires a member's data directory. The leader then removes the member from Raft, and adds it again with its new
/// directory. The member keeps its ID, its certificate and its desired role.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadmitNode {
    pub id: u64,
    /// The UUID of the lost directory. The leader fills it in from the Raft membership.
    pub directory: String,
    pub reason: String,
}

impl Change for ReadmitNode {
    fn summary(&self, _: Generation) -> String {
        format!("node readmit {}", self.id)
    }

    fn before_and_after(&self, _: &State, _: &State) -> (String, String) {
        (
            "member with a lost data directory".to_owned(),
            "member with a new data directory".to_owned(),
        )
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if !state.nodes.contains_key(&self.id) {
            refuse!(NotFound, "there is no member {}: see gslbctl node list", self.id);
        }
        let retired = Arc::make_mut(&mut state.retired_directories).entry(self.id).or_default();
        retired.insert(self.directory.clone());
        Ok(None)
    }
}

impl State {
    /// Returns whether the member `id` has lost the data directory with this UUID.
    pub fn has_retired(&self, id: u64, directory: &str) -> bool {
        self.retired_directories.get(&id).is_some_and(|retired| retired.contains(directory))
    }
}
