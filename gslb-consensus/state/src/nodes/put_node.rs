//! Sets the record of the node with a given ID.

use crate::command::change::{Change, Sender, describe_both};
use crate::{Generation, NodeRecord, Reply, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutNode {
    pub id: u64,
    pub record: NodeRecord,
}

impl Change for PutNode {
    fn summary(&self, _: Generation) -> String {
        format!("node {} is {}", self.id, self.record.name)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_node(self.id))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        state.put_node(self.id, &self.record)?;
        Ok(None)
    }
}

impl State {
    pub(super) fn put_node(&mut self, id: u64, record: &NodeRecord) -> Result<(), Reply> {
        self.check_node_name(Some(id), &record.name)?;
        if id <= self.last_node_id && !self.nodes.contains_key(&id) {
            refuse!(Invalid, "node id {id} was used before; ids are never given again");
        }
        Arc::make_mut(&mut self.nodes).insert(id, record.clone());
        self.last_node_id = self.last_node_id.max(id);
        Ok(())
    }

    /// Refuses a name that another node or observer has.
    pub(crate) fn check_node_name(&self, id: Option<u64>, name: &str) -> Result<(), Reply> {
        let is_taken =
            self.nodes.iter().any(|(other, record)| Some(*other) != id && record.name == name)
                || self.observers.values().any(|record| record.name == name);
        if is_taken {
            refuse!(Conflict, "there is a node {name} already");
        }
        Ok(())
    }
}
