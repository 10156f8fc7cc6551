//! Adds an observer with a new ID.

use crate::command::change::{Change, Sender, describe_both};
use crate::{Generation, ObserverRecord, Reply, State};
use gslb_model::limits::OBSERVERS_MAX;
use std::sync::Arc;

/// As a command, an observer record adds a new observer.
impl Change for ObserverRecord {
    fn summary(&self, _: Generation) -> String {
        format!("node add {} --observer", self.name)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_node(after.last_node_id))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        // The observer gets an ID that no node or observer has ever had.
        state.check_node_name(None, &self.name)?;
        if state.observers.len() >= OBSERVERS_MAX {
            refuse!(Limit, "a cluster has at most {OBSERVERS_MAX} observers");
        }
        let id = state.last_node_id + 1;
        Arc::make_mut(&mut state.observers).insert(id, self.clone());
        state.last_node_id = id;
        Ok(Some(id))
    }
}
