//! Checks that a single node cannot mark an endpoint down. If at least three nodes vote on an endpoint and only one
//! fails to reach it, the endpoint must stay up.

use super::Invariant;
use crate::checker::Published;
use crate::endpoints::{Behavior, Endpoints};

/// Tracks the endpoint that only one node cannot reach, and the last log index that was checked.
pub(super) struct LoneProbingNode {
    endpoint: String,
    checked_index: u64,
}

impl LoneProbingNode {
    pub(super) fn new(endpoints: &Endpoints) -> Self {
        Self { endpoint: endpoints.id_of(Behavior::Hidden), checked_index: 0 }
    }
}

impl Invariant for LoneProbingNode {
    fn name(&self) -> &'static str {
        "lone probing node"
    }

    fn check_published(&mut self, published: &Published) -> Result<(), String> {
        let state = published.state;
        let new = state
            .health_transitions
            .newest()
            .take_while(|transition| transition.index > self.checked_index);
        let mut falls = new
            .filter(|transition| !transition.up && transition.endpoint.as_str() == self.endpoint);
        let by_one = falls.find(|transition| transition.votes.0 + transition.votes.1 >= 3);
        if let Some(transition) = by_one {
            return Err(format!(
                "node {}: the endpoint went down although only one node cannot reach it: {transition:?}",
                published.node
            ));
        }
        self.checked_index = self.checked_index.max(state.index);
        Ok(())
    }
}
