//! The latest health transitions, each with its reason.

use crate::audit::push_newest;
use gslb_model::EndpointId;
use gslb_model::limits::TURNS_MAX;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthTransition {
    /// Log index of the command that turned it.
    pub index: u64,
    pub at_ms: u64,
    pub endpoint: EndpointId,
    pub up: bool,
    /// How many probing nodes that count said up, and how many down.
    pub votes: (u16, u16),
    /// What the newest of those that decided saw, or what else turned it.
    pub reason: String,
}

/// The last turns, oldest first; those before are let go.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthTransitions(VecDeque<Arc<HealthTransition>>);

impl HealthTransitions {
    pub(crate) fn add(&mut self, turn: HealthTransition) {
        push_newest(&mut self.0, Arc::new(turn), TURNS_MAX);
    }

    /// The newest first.
    pub fn newest(&self) -> impl Iterator<Item = &HealthTransition> {
        self.0.iter().rev().map(AsRef::as_ref)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_are_let_go() {
        let mut turns = HealthTransitions::default();
        for index in 0..=TURNS_MAX as u64 {
            let (endpoint, reason) = ("e".parse().unwrap(), String::new());
            turns.add(HealthTransition {
                index,
                at_ms: 0,
                endpoint,
                up: true,
                votes: (1, 0),
                reason,
            });
        }
        assert_eq!(turns.newest().count(), TURNS_MAX);
        assert_eq!(turns.newest().next().unwrap().index, TURNS_MAX as u64);
        assert_eq!(turns.newest().last().unwrap().index, 1);
    }
}
