//! Keeps the node IDs of different sides apart, and distinguishes removed nodes from the nodes of another side.

use crate::State;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// Number of node IDs in the block that a takeover starts.
const BLOCK_IDS: u64 = 1_000;

/// The IDs up to the last assigned ID that this side has never assigned. Another side may have assigned them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SkippedIds(Vec<RangeInclusive<u64>>);

/// The IDs that a side has not assigned: the skipped IDs and all IDs after the last one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct UnassignedIds {
    skipped: SkippedIds,
    last_node_id: u64,
}

impl UnassignedIds {
    fn ranges(&self) -> impl Iterator<Item = RangeInclusive<u64>> {
        self.skipped
            .0
            .iter()
            .cloned()
            .chain(std::iter::once(self.last_node_id.saturating_add(1)..=u64::MAX))
    }

    pub(super) fn contains(&self, id: u64) -> bool {
        self.ranges().any(|range| range.contains(&id))
    }
}

impl State {
    /// Returns whether a takeover has skipped a node ID.
    pub(crate) fn has_skipped(&self, id: u64) -> bool {
        self.takeovers.skipped_ids.0.iter().any(|range| range.contains(&id))
    }

    pub(super) fn unassigned_ids(&self) -> UnassignedIds {
        let skipped = self.takeovers.skipped_ids.clone();
        UnassignedIds { skipped, last_node_id: self.last_node_id }
    }

    /// Moves future node IDs to a new block, because the lost nodes may assign the next IDs. Rival takeovers have
    /// different survivors, so the rank of the first survivor gives each of them its own block.
    pub(super) fn start_node_id_block(&mut self, survivors: &BTreeSet<u64>) {
        let rank = self.nodes.keys().take_while(|id| !survivors.contains(*id)).count() as u64;
        let last_node_id = (self.last_node_id / BLOCK_IDS + 1 + rank) * BLOCK_IDS;
        Arc::make_mut(&mut self.takeovers).skipped_ids.0.push(self.last_node_id + 1..=last_node_id);
        self.last_node_id = last_node_id;
    }

    /// Marks the IDs that another side has assigned as used.
    pub(super) fn merge_node_ids(&mut self, other: &UnassignedIds) {
        let mut skipped = Vec::new();
        for own in self.unassigned_ids().ranges() {
            for other in other.ranges() {
                let both = *own.start().max(other.start())..=*own.end().min(other.end());
                if !both.is_empty() && *both.end() != u64::MAX {
                    skipped.push(both);
                }
            }
        }
        Arc::make_mut(&mut self.takeovers).skipped_ids = SkippedIds(skipped);
        self.last_node_id = self.last_node_id.max(other.last_node_id);
    }
}
