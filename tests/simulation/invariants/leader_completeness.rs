//! Checks leader completeness: a new leader has every entry that was committed earlier.
//!
//! See section 3.6.3 of the Raft paper. This module also checks state machine safety from the same section: the entry
//! committed at an index never changes.

use super::Invariant;
use crate::checker::{ClusterSample, NodeSample};
use gslb_consensus::raft::simulation::EntrySummary;
use std::collections::{BTreeMap, BTreeSet};

/// Tracks the committed log as observed so far, and the leaders at the last sample.
#[derive(Default)]
pub(super) struct LeaderCompleteness {
    committed: BTreeMap<u64, EntrySummary>,
    /// The highest committed index that was known before the current sample.
    known_committed: Option<u64>,
    /// For each node that was leader at the last sample: how often it had been started, and its Raft vote.
    leaders: BTreeMap<u64, (u64, (u64, u64))>,
    /// The nodes that were running Raft but were not leader at the last sample.
    non_leaders: BTreeSet<u64>,
}

impl LeaderCompleteness {
    /// Checks that a new leader's log has every entry that was committed at the last sample.
    fn check_leader(&self, id: u64, node: &NodeSample) -> Result<(), String> {
        let (Some(raft), Some(known)) = (&node.raft, self.known_committed) else { return Ok(()) };
        if raft.last.or(raft.purged.map(|line| line.index)) < Some(known) {
            return Err(format!(
                "node {id} is leader under {:?} with a log up to {:?}, but {known} was committed",
                raft.vote, raft.last
            ));
        }
        self.check_entries(id, &raft.log, known)
    }

    /// Checks that a node's log entries up to index `upto` equal the committed entries.
    fn check_entries(&self, id: u64, log: &[EntrySummary], upto: u64) -> Result<(), String> {
        for line in log.iter().take_while(|line| line.index <= upto) {
            if let Some(wanted) = self.committed.get(&line.index)
                && wanted != line
            {
                return Err(format!("node {id} has {line:?}, but {wanted:?} was committed"));
            }
        }
        Ok(())
    }
}

impl Invariant for LeaderCompleteness {
    fn name(&self) -> &'static str {
        "leader completeness"
    }

    fn check_sample(&mut self, sample: &ClusterSample) -> Result<(), String> {
        let mut leaders = BTreeMap::new();
        for (id, node) in sample.nodes {
            let Some(raft) = &node.raft else { continue };
            if raft.leads {
                leaders.insert(*id, (node.start, raft.vote));
                if self.non_leaders.contains(id) {
                    self.check_leader(*id, node)?;
                }
            }
            let Some(committed) = raft.committed else { continue };
            self.check_entries(*id, &raft.log, committed.index)?;
            for line in raft.log.iter().take_while(|line| line.index <= committed.index) {
                self.committed.entry(line.index).or_insert(*line);
            }
        }
        self.non_leaders = sample
            .nodes
            .iter()
            .filter(|(id, node)| node.raft.is_some() && !leaders.contains_key(id))
            .map(|(id, _)| *id)
            .collect();
        self.leaders = leaders;
        self.known_committed = self.committed.last_key_value().map(|(index, _)| *index);
        Ok(())
    }
}
