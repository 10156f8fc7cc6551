//! Corrects the start of the failures that began while the cluster had no quorum.

use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use gslb_model::EndpointId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Moves the start of committed failures back to the time at which a node without a quorum found them.
///
/// The cluster would otherwise date them from the return of the quorum. The brake would then count a dead site together
/// with the next failure, and a name that fails open would take that site for one that has only just failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DateFailures {
    /// The start of each failure on the node's clock, in ms since 1970.
    pub since_ms: BTreeMap<EndpointId, u64>,
}

impl Change for DateFailures {
    fn summary(&self, _: Generation) -> String {
        format!("{} failures began while there was no quorum", self.since_ms.len())
    }

    /// Skips the endpoints that are up, or that have been down for longer.
    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        for (id, &since_ms) in &self.since_ms {
            if let Some(health) = Arc::make_mut(&mut state.health).agreed.get_mut(id)
                && !health.up
                && since_ms < health.since_ms
            {
                health.since_ms = since_ms;
                state.forget_recent_failure(id);
            }
        }
        Ok(None)
    }
}
