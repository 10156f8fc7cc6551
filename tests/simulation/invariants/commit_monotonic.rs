//! Checks that a node's commit index and applied index never decrease while the node runs.

use super::Invariant;
use crate::checker::{ClusterSample, Published};
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct CommitMonotonic {
    /// For each node at the last sample: how often it had been started, its commit index and its applied index. Nodes
    /// whose Raft is stopped are removed, because a restarted Raft remembers only the persisted indexes.
    sampled: BTreeMap<u64, (u64, Option<u64>, Option<u64>)>,
    published: BTreeMap<(u64, u64), u64>,
}

impl CommitMonotonic {
    fn compare(&mut self, id: u64, now: (u64, Option<u64>, Option<u64>)) -> Result<(), String> {
        match self.sampled.insert(id, now) {
            Some(before) if before.0 == now.0 && (before.1 > now.1 || before.2 > now.2) => {
                Err(format!(
                    "node {id} had committed {:?} and applied {:?}, now {:?} and {:?}",
                    before.1, before.2, now.1, now.2
                ))
            }
            _ => Ok(()),
        }
    }
}

impl Invariant for CommitMonotonic {
    fn name(&self) -> &'static str {
        "commit monotonic"
    }

    fn check_sample(&mut self, sample: &ClusterSample) -> Result<(), String> {
        let runs = |id: &u64| sample.nodes.get(id).is_some_and(|node| node.raft.is_some());
        self.sampled.retain(|id, _| runs(id));
        for (id, node) in sample.nodes {
            let Some(raft) = &node.raft else { continue };
            let end = raft.last.or(raft.purged.map(|line| line.index));
            let committed = raft.committed.map(|line| line.index);
            let applied = raft.applied.map(|line| line.index);
            self.compare(*id, (node.start, committed, applied))?;
            if applied > committed.max(raft.purged.map(|line| line.index)) {
                return Err(format!("node {id} applied {applied:?}, committed is {committed:?}"));
            }
            if applied > end {
                return Err(format!("node {id} applied {applied:?}, its log ends at {end:?}"));
            }
        }
        Ok(())
    }

    fn check_published(&mut self, published: &Published) -> Result<(), String> {
        let key = (published.node, published.start);
        let index = published.state.index;
        let before = self.published.insert(key, index).unwrap_or(0);
        if before > index {
            return Err(format!("node {} went from {before} back to {index}", published.node));
        }
        Ok(())
    }
}
