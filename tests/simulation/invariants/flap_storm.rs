//! An endpoint that flaps turns agreed health a few times only: it is held down longer each time.

use super::Invariant;
use crate::checker::Published;
use crate::lab::Lab;
use gslb_model::EndpointId;
use std::collections::BTreeMap;

/// How often agreed health of an endpoint may turn in a run.
const TURNS: usize = 16;

/// How often agreed health turned, by endpoint, and the last entry that was judged.
#[derive(Default)]
pub(super) struct FlapStorm {
    turns: BTreeMap<EndpointId, usize>,
    judged: u64,
}

impl Invariant for FlapStorm {
    fn name(&self) -> &'static str {
        "flap storm"
    }

    fn published(&mut self, published: &Published) -> Result<(), String> {
        let state = published.state;
        for turn in state.health_transitions.newest().take_while(|turn| turn.index > self.judged) {
            *self.turns.entry(turn.endpoint.clone()).or_default() += 1;
        }
        self.judged = self.judged.max(state.index);
        match self.turns.iter().find(|(_, turns)| **turns > TURNS) {
            Some((endpoint, turns)) => Err(format!("{endpoint} has turned {turns} times")),
            None => Ok(()),
        }
    }

    fn finish(&mut self, lab: &Lab) -> Result<(), String> {
        lab.journal.tell(format_args!("turns: {:?}", self.turns));
        Ok(())
    }
}
