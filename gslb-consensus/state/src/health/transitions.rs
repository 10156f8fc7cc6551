//! The latest health transitions, each with its reason.

use crate::audit::push_newest;
use gslb_model::EndpointId;
use gslb_model::limits::HEALTH_TRANSITIONS_MAX;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthTransition {
    /// Log index of the command that caused the transition.
    pub index: u64,
    pub at_ms: u64,
    pub endpoint: EndpointId,
    pub up: bool,
    /// Number of up votes and number of down votes from live probing nodes.
    pub votes: (u16, u16),
    /// The reason given by the newest deciding vote, or a note that the mass-failure brake caused the transition.
    pub reason: String,
}

/// The latest transitions, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthTransitions(VecDeque<Arc<HealthTransition>>);

impl HealthTransitions {
    pub(crate) fn add(&mut self, transition: HealthTransition) {
        push_newest(&mut self.0, Arc::new(transition), HEALTH_TRANSITIONS_MAX);
    }

    /// Iterates over the transitions, newest first.
    pub fn newest(&self) -> impl Iterator<Item = &HealthTransition> {
        self.0.iter().rev().map(AsRef::as_ref)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oldest_transitions_are_evicted() {
        let mut transitions = HealthTransitions::default();
        for index in 0..=HEALTH_TRANSITIONS_MAX as u64 {
            let (endpoint, reason) = ("e".parse().unwrap(), String::new());
            transitions.add(HealthTransition {
                index,
                at_ms: 0,
                endpoint,
                up: true,
                votes: (1, 0),
                reason,
            });
        }
        assert_eq!(transitions.newest().count(), HEALTH_TRANSITIONS_MAX);
        assert_eq!(transitions.newest().next().unwrap().index, HEALTH_TRANSITIONS_MAX as u64);
        assert_eq!(transitions.newest().last().unwrap().index, 1);
    }
}
