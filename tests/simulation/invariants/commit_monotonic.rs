//! Checks that a node's commit index and applied index never decrease while the node runs.

use super::Invariant;
use crate::checker::{Moment, Published};
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct CommitMonotonic {
    /// The start number, commit index and applied index of each node at the last sample. Nodes whose Raft is stopped
    /// are removed, because a restarted Raft remembers only the persisted indexes.
    looked: BTreeMap<u64, (u64, Option<u64>, Option<u64>)>,
    published: BTreeMap<(u64, u64), u64>,
}

impl CommitMonotonic {
    fn compare(&mut self, id: u64, now: (u64, Option<u64>, Option<u64>)) -> Result<(), String> {
        match self.looked.insert(id, now) {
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

    fn look(&mut self, moment: &Moment) -> Result<(), String> {
        let runs = |id: &u64| moment.nodes.get(id).is_some_and(|seen| seen.sight.is_some());
        self.looked.retain(|id, _| runs(id));
        for (id, seen) in moment.nodes {
            let Some(sight) = &seen.sight else { continue };
            let end = sight.last.or(sight.purged.map(|line| line.index));
            let committed = sight.committed.map(|line| line.index);
            let applied = sight.applied.map(|line| line.index);
            self.compare(*id, (seen.start, committed, applied))?;
            if applied > committed.max(sight.purged.map(|line| line.index)) {
                return Err(format!("node {id} applied {applied:?}, committed is {committed:?}"));
            }
            if applied > end {
                return Err(format!("node {id} applied {applied:?}, its log ends at {end:?}"));
            }
        }
        Ok(())
    }

    fn published(&mut self, published: &Published) -> Result<(), String> {
        let key = (published.node, published.start);
        let index = published.state.index;
        let before = self.published.insert(key, index).unwrap_or(0);
        if before > index {
            return Err(format!("node {} went from {before} back to {index}", published.node));
        }
        Ok(())
    }
}
