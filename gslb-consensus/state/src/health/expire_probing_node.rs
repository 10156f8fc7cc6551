//! The leader drops the probe results of a node that went silent.

use super::ProbingNode;
use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Drops the votes of a silent probing node. The votes stay if the node has sent a newer report than the one that this
/// command names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpireProbingNode {
    pub node: u64,
    pub incarnation: u64,
    pub seq: u64,
}

impl Change for ExpireProbingNode {
    fn summary(&self, _: Generation) -> String {
        format!("vantage {} went silent", self.node)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let is_unchanged =
            |v: &ProbingNode| v.live && v.incarnation == self.incarnation && v.seq == self.seq;
        if state.health.probing_nodes.get(&self.node).is_some_and(is_unchanged) {
            let table = Arc::make_mut(&mut state.health);
            if let Some(probing_node) = table.probing_nodes.get_mut(&self.node) {
                probing_node.live = false;
            }
            let lost = table.drop_votes(self.node);
            let touched = state.drop_unassigned(lost);
            state.recompute_health(&touched);
        }
        Ok(None)
    }
}
