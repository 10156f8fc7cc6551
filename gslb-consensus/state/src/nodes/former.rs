//! The nodes that have left the cluster. `status` warns while NS records still name one of them.

use crate::audit::push_newest;
use crate::{NodeRecord, OldFeature, State};
use gslb_model::limits::{FORMER_NODE_MS, FORMER_NODES_MAX};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;

/// A member or observer that was removed, or that a restore left behind.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerNode {
    pub id: u64,
    /// The last record of the node. For an observer, `raft` is the address of its feed.
    pub record: NodeRecord,
    /// Time of the removal, in ms of cluster time.
    pub removed_ms: u64,
}

/// The former nodes, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerNodes(VecDeque<FormerNode>);

impl FormerNodes {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Iterates over the nodes that left within [`FORMER_NODE_MS`], newest first. The address of an older entry may
    /// belong to an unrelated server by now.
    pub fn recent(&self, now_ms: u64) -> impl Iterator<Item = &FormerNode> {
        let is_recent =
            move |node: &&FormerNode| now_ms.saturating_sub(node.removed_ms) <= FORMER_NODE_MS;
        self.0.iter().rev().filter(is_recent)
    }
}

impl State {
    /// Records a member or observer that is about to leave. Records nothing before format generation 15, because older
    /// snapshot formats cannot store the entry.
    pub(crate) fn record_former_node(&mut self, id: u64, removed_ms: u64) {
        if !self.has(OldFeature::FormerNodes) {
            return;
        }
        let observer = || {
            let observer = self.observers.get(&id)?.clone();
            Some(NodeRecord { name: observer.name, raft: observer.feed, api: observer.api })
        };
        let Some(record) = self.nodes.get(&id).cloned().or_else(observer) else { return };
        let former = &mut Arc::make_mut(&mut self.former_nodes).0;
        push_newest(former, FormerNode { id, record, removed_ms }, FORMER_NODES_MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Generation;
    use crate::bench::{Bench, record};
    use crate::command::RemoveNode;
    use crate::{Command, RestoreDetails};

    fn names(state: &State, now_ms: u64) -> Vec<&str> {
        state.former_nodes.recent(now_ms).map(|node| node.record.name.as_str()).collect()
    }

    fn after_removals(generation: Generation, count: usize) -> State {
        let mut bench = Bench::empty(generation);
        bench.done(Command::AddNode(record("kept")));
        for number in 1..=count {
            let id = bench.done(Command::AddNode(record(&format!("n{number}")))).unwrap();
            bench.done(Command::RemoveNode(RemoveNode { id }));
        }
        bench.state
    }

    #[test]
    fn removed_node_is_stored_from_generation_15_and_expires() {
        assert!(after_removals(Generation::FOURTEENTH, 1).former_nodes.is_empty());
        let state = after_removals(Generation::FIFTEENTH, 1);
        assert_eq!(State::decode(&state.encode()).unwrap().former_nodes, state.former_nodes);
        assert_eq!(names(&state, state.time_ms + FORMER_NODE_MS), ["n1"]);
        assert!(names(&state, state.time_ms + FORMER_NODE_MS + 1).is_empty());
    }

    #[test]
    fn oldest_former_node_is_evicted() {
        for (count, oldest) in [(FORMER_NODES_MAX, "n1"), (FORMER_NODES_MAX + 1, "n2")] {
            let state = after_removals(Generation::NEWEST, count);
            assert_eq!(names(&state, 0).last(), Some(&oldest));
        }
    }

    #[test]
    fn restore_records_the_members_of_the_backup() {
        let state = after_removals(Generation::NEWEST, 0);
        let details = RestoreDetails { at_ms: 2 * FORMER_NODE_MS, ..RestoreDetails::default() };
        let restored = state.restored(2, 7, record("new"), details);
        assert_eq!(names(&restored, 2 * FORMER_NODE_MS), ["kept"]);
    }
}
