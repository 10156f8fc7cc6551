//! Detects two processes with one node identity, such as a virtual machine and its copy.

use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

/// Number of returns of an earlier process from which a node counts as cloned. After a restart, a delayed message of
/// the old process causes two.
const RETURNS_MIN: u32 = 5;

/// How long returns are remembered after the last one.
const MEMORY: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(crate) struct Clones(Mutex<BTreeMap<u64, Processes>>);

#[derive(Default)]
struct Processes {
    /// The last processes that sent a message as this node, newest first.
    recent: Vec<u64>,
    /// How often a process sent a message although another one had replaced it, and the last such time.
    returns: Option<(u32, Instant)>,
}

impl Processes {
    fn returns(&self) -> u32 {
        self.returns.filter(|(_, at)| at.elapsed() < MEMORY).map_or(0, |(count, _)| count)
    }
}

impl Clones {
    pub(super) fn record(&self, node: u64, process: u64) {
        let mut nodes = self.0.lock();
        let known = nodes.entry(node).or_default();
        if known.recent.iter().skip(1).any(|earlier| *earlier == process) {
            known.returns = Some((known.returns().saturating_add(1), Instant::now()));
        }
        known.recent.retain(|earlier| *earlier != process);
        known.recent.insert(0, process);
        known.recent.truncate(8);
    }

    pub(in crate::raft) fn nodes(&self) -> BTreeSet<u64> {
        let nodes = self.0.lock();
        nodes
            .iter()
            .filter(|(_, known)| known.returns() >= RETURNS_MIN)
            .map(|(id, _)| *id)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn alternating_processes_are_clones_but_restarts_are_not() {
        let clones = Clones::default();
        let senders: [(u64, &[u64]); 4] = [
            (1, &[1, 2, 3, 4, 5, 6, 7, 8]),
            (2, &[1, 2, 1, 2, 1, 2, 2, 2]),
            (3, &[1, 2, 1, 2, 1, 2, 1]),
            (4, &[1, 2, 3, 1, 2, 3, 1, 2]),
        ];
        for (node, processes) in senders {
            processes.iter().for_each(|process| clones.record(node, *process));
        }
        assert_eq!(clones.nodes(), BTreeSet::from([3, 4]));
        tokio::time::advance(MEMORY).await;
        assert!(clones.nodes().is_empty());
    }
}
