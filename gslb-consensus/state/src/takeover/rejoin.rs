//! Readmits a node from another side.

use super::{DiscardedChanges, Handover};
use crate::command::change::{Change, Sender, describe_both};
use crate::{Generation, Reply, State};
use serde::{Deserialize, Serialize};

/// Readmits a node, which has stopped its own Raft log. Repeating the command only raises the serials again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rejoin {
    pub node: u64,
    /// The handover from the last state of that node.
    pub other: Handover,
    /// The changes that the node gives up after an admin's choice. `None` if this side has all its changes.
    pub discarded: Option<DiscardedChanges>,
}

impl Change for Rejoin {
    fn summary(&self, _: Generation) -> String {
        let node = self.node;
        match &self.discarded {
            None => format!("node {node} rejoins"),
            Some(list) => {
                format!("node {node} rejoins; its own changes are saved in {}", list.file)
            }
        }
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, State::describe_side)
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        let (node, side) = (self.node, &self.other.side);
        let lineage = side.lineage();
        let is_chosen = state.takeovers.choice_against(&lineage).is_some();
        let is_safe = self.discarded.is_none()
            && lineage.is_ancestor_of(&state.lineage())
            && state.takeovers.conflict_with(&lineage).is_none();
        if !is_chosen && !is_safe {
            refuse!(
                Conflict,
                "node {node} cannot rejoin until an admin chooses a side (gslbctl cluster choose)"
            );
        }
        if side.revision.history >= state.history {
            state.raise_history_above(side.revision.history);
        }
        match &self.discarded {
            Some(list) => {
                state.merge_discarded_side(&self.other, by)?;
                state.list_discarded(DiscardedChanges { at_ms: state.time_ms, ..list.clone() });
            }
            // Removals in the node's log that this side lacks were never committed, so they are not merged.
            None => state.merge_served_data(&self.other),
        }
        if !state.nodes.contains_key(&node) {
            refuse!(
                NotFound,
                "node {node} cannot rejoin, because it was removed: add it as a new node"
            );
        }
        state.forget_lost_node(node);
        Ok(None)
    }
}
