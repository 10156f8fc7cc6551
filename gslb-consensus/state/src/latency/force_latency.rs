//! Lets the next table of measured RTTs exceed the memory and CPU budget for large changes.

use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Ends a rollback of the RTT table, and lets the next table exceed the memory and CPU budget for large changes. The
/// leader grants this permission when it logs the command. In the replicated state, the permission appears only in the
/// audit trail.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForceLatency {
    pub reason: String,
}

impl Change for ForceLatency {
    fn summary(&self, _: Generation) -> String {
        "accept the next latency table beyond the budget".to_owned()
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if state.latency.held.is_some() {
            Arc::make_mut(&mut state.latency).held = None;
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Command;
    use crate::bench::Bench;
    use crate::latency::LatencyHold;

    #[test]
    fn force_latency_ends_any_rollback() {
        let mut bench = Bench::empty(Generation::NEWEST);
        let force = Command::ForceLatency(ForceLatency { reason: "CHG-1".to_owned() });
        bench.done(force.clone());
        let held = LatencyHold { by: "ann".to_owned(), reason: "INC-7".to_owned() };
        Arc::make_mut(&mut bench.state.latency).held = Some(held);
        bench.done(force);
        assert_eq!(bench.state.latency.held, None);
    }
}
