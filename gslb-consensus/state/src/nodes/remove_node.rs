//! Removes a node or an observer.

use crate::command::change::{Change, Sender, describe_both};
use crate::{Generation, Reply, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Removes a node or an observer. Its ID is never reused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoveNode {
    pub id: u64,
}

impl Change for RemoveNode {
    fn summary(&self, _: Generation) -> String {
        format!("node remove {}", self.id)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_node(self.id))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let id = self.id;
        state.record_former_node(id, state.time_ms);
        if state.anycast.announcers.contains_key(&id) {
            state.change_anycast(|anycast| anycast.announcers.remove(&id));
        }
        if Arc::make_mut(&mut state.observers).remove(&id).is_some() {
            return Ok(None);
        }
        if Arc::make_mut(&mut state.nodes).remove(&id).is_none() {
            refuse!(NotFound, "there is no node {id}");
        }
        Arc::make_mut(&mut state.sites).remove(&id);
        Arc::make_mut(&mut state.witnesses).remove(&id);
        Arc::make_mut(&mut state.retired_directories).remove(&id);
        state.forget_probing_nodes([id]);
        state.forget_lost_node(id);
        Arc::make_mut(&mut state.desired_roles).forget(id);
        Arc::make_mut(&mut state.joining).granted.remove(&id);
        Ok(None)
    }
}
