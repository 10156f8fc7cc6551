//! Adds a node with a new ID.

use crate::command::change::{Change, Sender, describe_both};
use crate::{Generation, NodeRecord, Reply, State};

/// A node record is also the command that adds the node.
impl Change for NodeRecord {
    fn summary(&self, _: Generation) -> String {
        format!("node add {}", self.name)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_node(after.last_node_id))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        state.add_node(self).map(Some)
    }
}

impl State {
    /// Adds a node with the next unused ID and returns that ID.
    pub(crate) fn add_node(&mut self, record: &NodeRecord) -> Result<u64, Reply> {
        let id = self.last_node_id + 1;
        self.check_node_name(None, &record.name)?;
        self.put_node(id, record).map(|()| id)
    }
}
