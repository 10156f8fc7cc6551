//! Checks log matching: if two logs have an entry with the same leader and index, they are identical up to that entry.
//!
//! See section 3.5 of the Raft paper. The check is inductive: an entry with a given leader and index has the same
//! content and the same predecessor on every node at all times.

use super::Invariant;
use crate::checker::ClusterSample;
use gslb_consensus::raft::simulation::EntrySummary;
use std::collections::BTreeMap;

/// The ID of a log entry: the leader that wrote it, and its index.
type EntryId = ((u64, u64), u64);

/// Tracks the content and the predecessor of every entry that was seen in any log.
#[derive(Default)]
pub(super) struct LogMatching {
    content: BTreeMap<EntryId, (u32, u64)>,
    predecessors: BTreeMap<EntryId, ((u64, u64), u64)>,
}

impl Invariant for LogMatching {
    fn name(&self) -> &'static str {
        "log matching"
    }

    fn check_sample(&mut self, sample: &ClusterSample) -> Result<(), String> {
        for (id, node) in sample.nodes {
            let Some(raft) = &node.raft else { continue };
            let mut before: Option<&EntrySummary> = None;
            for line in &raft.log {
                let entry_id = (line.leader, line.index);
                let (content, first) = *self.content.entry(entry_id).or_insert((line.content, *id));
                if content != line.content {
                    return Err(format!("entry {entry_id:?} differs on nodes {first} and {id}"));
                }
                if let Some(before) = before {
                    if before.index + 1 != line.index {
                        return Err(format!("node {id} has a hole after entry {}", before.index));
                    }
                    let (leader, first) =
                        *self.predecessors.entry(entry_id).or_insert((before.leader, *id));
                    if leader != before.leader {
                        return Err(format!(
                            "the predecessor of entry {entry_id:?} differs on nodes {first} and {id}"
                        ));
                    }
                }
                before = Some(line);
            }
        }
        Ok(())
    }
}
