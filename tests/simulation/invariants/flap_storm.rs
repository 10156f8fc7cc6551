//! Checks that a flapping endpoint changes its committed health only a few times, because its hold-down grows with each
//! flap.

use super::Invariant;
use crate::checker::Published;
use crate::lab::Lab;
use gslb_model::EndpointId;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of committed health changes of one endpoint within `WINDOW_MS`. The hold-down keeps a flapping
/// endpoint from becoming healthy, but it can change between down and degraded twice in each probe interval of 2 s.
const TRANSITIONS_MAX: usize = 20;
/// The hold-down stops growing at 8 s, so it limits the rate of changes, but not their number in a long run.
const WINDOW_MS: u64 = 20_000;
/// A node repeats its votes when it is marked as silent, so each mark can change the health twice.
const MARKS_PER_SECOND_MAX: usize = 3;

/// Tracks the cluster times of the recent health changes per endpoint, and the last log index that was checked.
#[derive(Default)]
pub(super) struct FlapStorm {
    transitions: BTreeMap<EndpointId, Vec<u64>>,
    checked_index: u64,
    /// The sequence numbers of the reports after which a node was marked as silent, by node and second.
    marks: BTreeMap<(u64, u64), BTreeSet<u64>>,
}

impl Invariant for FlapStorm {
    fn name(&self) -> &'static str {
        "flap storm"
    }

    fn check_published(&mut self, published: &Published) -> Result<(), String> {
        let state = published.state;
        for (node, known) in state.health.probing_nodes.iter().filter(|(_, it)| it.is_silent) {
            let marks = self.marks.entry((*node, state.time_ms / 1_000)).or_default();
            marks.insert(known.seq);
            if marks.len() > MARKS_PER_SECOND_MAX {
                return Err(format!("node {node} is marked as silent after each of its reports"));
            }
        }
        for transition in state
            .health_transitions
            .newest()
            .take_while(|transition| transition.index > self.checked_index)
        {
            let times = self.transitions.entry(transition.endpoint.clone()).or_default();
            times.retain(|at_ms| at_ms + WINDOW_MS > transition.at_ms);
            times.push(transition.at_ms);
        }
        self.checked_index = self.checked_index.max(state.index);
        match self.transitions.iter().find(|(_, transitions)| transitions.len() > TRANSITIONS_MAX) {
            Some((endpoint, transitions)) => {
                Err(format!("{endpoint} has changed {} times", transitions.len()))
            }
            None => Ok(()),
        }
    }

    fn finish(&mut self, lab: &Lab) -> Result<(), String> {
        lab.journal.log(format_args!("transitions: {:?}", self.transitions));
        Ok(())
    }
}
