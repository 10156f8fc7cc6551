//! The leader drops the probe results of a node that went silent.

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

    /// Drops the node's votes and recomputes the health, if the node is live and has not reported again.
    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let Some(known) = state.health.probing_nodes.get(&self.node) else { return Ok(None) };
        let has_other_report = known.incarnation != self.incarnation || known.seq != self.seq;
        if !known.live || has_other_report {
            return Ok(None);
        }

        let table = Arc::make_mut(&mut state.health);
        if let Some(probing_node) = table.probing_nodes.get_mut(&self.node) {
            probing_node.live = false;
        }
        let lost = table.drop_votes(self.node);

        let touched = state.drop_unassigned(lost);
        state.recompute_health(&touched);
        Ok(None)
    }
}
