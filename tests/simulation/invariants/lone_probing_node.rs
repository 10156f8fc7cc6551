//! What one probing node alone misses is not agreed to be down, if there are three that look.

use super::Invariant;
use crate::checker::Published;
use crate::endpoints::{Endpoints, Lot};

/// The endpoint that one node alone misses, and the last entry that was judged.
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
        let new = state.health_transitions.newest().take_while(|turn| turn.index > self.judged);
        let mut falls = new.filter(|turn| !turn.up && turn.endpoint.as_str() == self.endpoint);
        let by_one = falls.find(|turn| turn.votes.0 + turn.votes.1 >= 3);
        if let Some(turn) = by_one {
            return Err(format!("node {}: one node alone has missed it: {turn:?}", published.node));
        }
        self.judged = self.judged.max(state.index);
        Ok(())
    }
}
