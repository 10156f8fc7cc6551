//! The members' budgets for large changes. They are replicated, so that a member also counts while it is stopped.

use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The resources that a node may use to build a large change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Budget {
    /// The peak memory of the whole node during the build, in bytes.
    pub memory_bytes: u64,
    /// The CPU time of the build, in ms.
    pub cpu_ms: u64,
    /// The memory of the node's AF_XDP frames, in bytes. It counts against `memory_bytes`.
    #[serde(default)]
    pub fixed_bytes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportBudget {
    pub node: u64,
    pub budget: Budget,
}

impl Change for ReportBudget {
    fn summary(&self, _: Generation) -> String {
        format!("node {} reports its budget", self.node)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let budgets = Arc::make_mut(&mut state.budgets);
        budgets.insert(self.node, self.budget);
        budgets.retain(|node, _| state.nodes.contains_key(node));
        Ok(None)
    }
}
