//! Checks that a flapping endpoint changes its committed health only a few times, because its hold-down grows with each
//! flap.

use super::Invariant;
use crate::checker::Published;
use crate::lab::Lab;
use gslb_model::EndpointId;
use std::collections::BTreeMap;

/// Maximum number of committed health changes of one endpoint in a run.
const TRANSITIONS_MAX: usize = 16;

/// Tracks the number of committed health changes per endpoint, and the last log index that was checked.
#[derive(Default)]
pub(super) struct FlapStorm {
    transitions: BTreeMap<EndpointId, usize>,
    checked_index: u64,
}

impl Invariant for FlapStorm {
    fn name(&self) -> &'static str {
        "flap storm"
    }

    fn check_published(&mut self, published: &Published) -> Result<(), String> {
        let state = published.state;
        for transition in state
            .health_transitions
            .newest()
            .take_while(|transition| transition.index > self.checked_index)
        {
            *self.transitions.entry(transition.endpoint.clone()).or_default() += 1;
        }
        self.checked_index = self.checked_index.max(state.index);
        match self.transitions.iter().find(|(_, transitions)| **transitions > TRANSITIONS_MAX) {
            Some((endpoint, transitions)) => {
                Err(format!("{endpoint} has changed {transitions} times"))
            }
            None => Ok(()),
        }
    }

    fn finish(&mut self, lab: &Lab) -> Result<(), String> {
        lab.journal.log(format_args!("transitions: {:?}", self.transitions));
        Ok(())
    }
}
