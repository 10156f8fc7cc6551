//! Checks that two nodes at the same applied index have byte-identical states.

use super::Invariant;
use crate::checker::Published;
use crate::lab::Lab;
use gslb_state::State;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

/// Number of log entries between two comparisons. Encoding a state costs more than all other checks.
const COMPARE_EVERY: u64 = 5;

/// Tracks the hash of the state at each log index, and the first node that published it.
#[derive(Default)]
pub(super) struct EqualState {
    seen: BTreeMap<u64, (u64, u64)>,
}

impl EqualState {
    fn compare(&mut self, node: u64, state: &State) -> Result<(), String> {
        let hash = hash(state);
        let (expected, first) = *self.seen.entry(state.index).or_insert((hash, node));
        if expected != hash {
            return Err(format!("nodes {first} and {node} differ after entry {}", state.index));
        }
        Ok(())
    }
}

fn hash(state: &State) -> u64 {
    let mut hasher = DefaultHasher::new();
    state.encode().hash(&mut hasher);
    hasher.finish()
}

impl Invariant for EqualState {
    fn name(&self) -> &'static str {
        "equal state"
    }

    fn check_published(&mut self, published: &Published) -> Result<(), String> {
        // Skip the observer, because the `observers` invariant checks its state.
        if !published.is_observer && published.state.index.is_multiple_of(COMPARE_EVERY) {
            self.compare(published.node, published.state)?;
        }
        Ok(())
    }

    fn finish(&mut self, lab: &Lab) -> Result<(), String> {
        lab.clusters().try_for_each(|(id, cluster)| self.compare(id, &cluster.state()))
    }
}
