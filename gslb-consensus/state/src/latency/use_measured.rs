//! Switches all nodes to the next table of measured RTTs.

use super::Latency;
use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UseMeasured {}

impl Change for UseMeasured {
    fn summary(&self, _: Generation) -> String {
        "answer by the new table of measured round trips".to_owned()
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let latency = &state.latency;
        let Some(measured) = latency.next.clone() else {
            refuse!(NotFound, "there is no new table of measured round trips");
        };
        let (before, at_ms) = (Arc::clone(&latency.measured), state.time_ms);
        let rolled_back_ms = latency.rolled_back_ms;
        state.latency =
            Arc::new(Latency { measured, next: None, before, at_ms, held: None, rolled_back_ms });
        Ok(None)
    }
}
