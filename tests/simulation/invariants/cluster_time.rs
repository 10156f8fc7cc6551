//! Checks that cluster time never decreases from one log entry to a later one, and that a single wrong clock does not
//! move it.
//!
//! Only a minority of the clocks is wrong at any time, so their median is correct. Cluster time is therefore never
//! ahead of true time by more than the allowed clock skew plus the measurement error.

use super::Invariant;
use crate::checker::Published;
use crate::lab::Lab;
use crate::node::EPOCH_MS;
use std::collections::BTreeMap;

/// How far cluster time may be ahead of true time, in ms: 2 s of allowed skew, plus the error of measuring the clocks.
const AHEAD_MS: u64 = 3_000;

/// How far cluster time may be behind true time after the nodes have converged, in ms.
const BEHIND_MS: u64 = 5_000;

/// The cluster time at each log index, collected from all nodes.
#[derive(Default)]
pub(super) struct ClusterTime {
    at: BTreeMap<u64, u64>,
}

impl Invariant for ClusterTime {
    fn name(&self) -> &'static str {
        "agreed time"
    }

    fn check_published(&mut self, published: &Published) -> Result<(), String> {
        let (index, time_ms) = (published.state.index, published.state.time_ms);
        let node = published.node;
        self.at.insert(index, time_ms);
        let before = self.at.range(..index).next_back().filter(|(_, time)| **time > time_ms);
        let after = self.at.range(index + 1..).next().filter(|(_, time)| **time < time_ms);
        if let Some((other, time)) = before.or(after) {
            return Err(format!(
                "on node {node} cluster time is {time_ms} after entry {index}, but {time} after {other}"
            ));
        }
        let true_ms = EPOCH_MS + published.at_ms;
        if time_ms > true_ms + AHEAD_MS {
            let ahead = time_ms - true_ms;
            return Err(format!("on node {node} cluster time is {ahead} ms ahead of true time"));
        }
        Ok(())
    }

    fn finish(&mut self, lab: &Lab) -> Result<(), String> {
        let true_ms = EPOCH_MS + lab.journal.ms();
        let newest = lab.clusters().map(|(_, cluster)| cluster.state().time_ms).max();
        match newest {
            Some(time_ms) if time_ms + BEHIND_MS >= true_ms => Ok(()),
            other => {
                Err(format!("at the end cluster time is {other:?}, but true time is {true_ms}"))
            }
        }
    }
}
