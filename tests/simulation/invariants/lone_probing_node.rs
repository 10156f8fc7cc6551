//! Checks that an endpoint that only one node cannot reach is never marked down, provided that at least three nodes
//! vote on it.

use super::Invariant;
use crate::checker::Published;
use crate::endpoints::{Endpoints, Lot};

/// Tracks the endpoint that only one node cannot reach, and the last log index that was checked.
pub(super) struct LoneProbingNode {
    endpoint: String,
    judged: u64,
}

impl LoneProbingNode {
    pub(super) fn new(endpoints: &Endpoints) -> Self {
        Self { endpoint: endpoints.with(Lot::Hidden), judged: 0 }
    }
}

impl Invariant for LoneProbingNode {
    fn name(&self) -> &'static str {
        "lone probing node"
    }

    fn published(&mut self, published: &Published) -> Result<(), String> {
        let state = published.state;
        let new = state.health_transitions.newest().take_while(|of| of.index > self.judged);
        let mut falls = new.filter(|of| !of.up && of.endpoint.as_str() == self.endpoint);
        let by_one = falls.find(|of| of.votes.0 + of.votes.1 >= 3);
        if let Some(transition) = by_one {
            return Err(format!(
                "node {}: the endpoint went down although only one node cannot reach it: {transition:?}",
                published.node
            ));
        }
        self.judged = self.judged.max(state.index);
        Ok(())
    }
}
