//! Checks election safety. Each Raft vote, a pair of term and node, has at most one period of leadership, and a node's
//! vote never decreases.
//!
//! openraft orders leaders by (term, node) and allows several leaders in one term, whereas section 3.6.3 of the Raft
//! paper allows one. A node that restarts must not resume leadership under its previous vote.

use super::Invariant;
use crate::checker::ClusterSample;
use std::collections::BTreeMap;

type Vote = (u64, u64);

/// Tracks the leader that was elected with each Raft vote (term and node), and the last vote of each node.
pub(super) struct ElectionSafety {
    liar: Option<u64>,
    /// For each Raft vote, the leader's node ID and how often that node had been started.
    leaders: BTreeMap<Vote, (u64, u64)>,
    votes: BTreeMap<u64, Vote>,
}

impl ElectionSafety {
    pub(super) fn new(liar: Option<u64>) -> Self {
        Self { liar, leaders: BTreeMap::new(), votes: BTreeMap::new() }
    }
}

impl Invariant for ElectionSafety {
    fn name(&self) -> &'static str {
        "election safety"
    }

    fn check_sample(&mut self, sample: &ClusterSample) -> Result<(), String> {
        for (id, node) in sample.nodes {
            let Some(raft) = &node.raft else { continue };
            let before = self.votes.insert(*id, raft.vote);
            if let Some(before) = before
                && before > raft.vote
                && self.liar != Some(*id)
            {
                return Err(format!("node {id} voted {before:?}, and now {:?}", raft.vote));
            }
            if !raft.leads {
                continue;
            }
            if raft.vote.1 != *id {
                return Err(format!("node {id} is leader under the vote {:?}", raft.vote));
            }
            let first_leader = *self.leaders.entry(raft.vote).or_insert((*id, node.start));
            if first_leader != (*id, node.start) {
                let now = node.start;
                return Err(format!(
                    "node {id} leads under {:?} in its start {now}, as node {} did in its start {}",
                    raft.vote, first_leader.0, first_leader.1
                ));
            }
        }
        Ok(())
    }
}
