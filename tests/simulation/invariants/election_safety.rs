//! Checks election safety: each vote has at most one period of leadership, and a node's vote never decreases.
//!
//! openraft orders leaders by (term, node) and allows several leaders in one term, whereas section 3.6.3 of the Raft
//! paper allows one. A node that restarts must not resume leadership under its previous vote.

use super::Invariant;
use crate::checker::Moment;
use std::collections::BTreeMap;

type Vote = (u64, u64);

/// Tracks the leader under each vote, and the last vote of each node.
pub(super) struct ElectionSafety {
    liar: Option<u64>,
    /// For each vote, the leader's node ID and start number.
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

    fn look(&mut self, moment: &Moment) -> Result<(), String> {
        for (id, seen) in moment.nodes {
            let Some(sight) = &seen.sight else { continue };
            let before = self.votes.insert(*id, sight.vote);
            if let Some(before) = before
                && before > sight.vote
                && self.liar != Some(*id)
            {
                return Err(format!("node {id} voted {before:?}, and now {:?}", sight.vote));
            }
            if !sight.leads {
                continue;
            }
            if sight.vote.1 != *id {
                return Err(format!("node {id} is leader under the vote {:?}", sight.vote));
            }
            let led = *self.leaders.entry(sight.vote).or_insert((*id, seen.start));
            if led != (*id, seen.start) {
                let now = seen.start;
                return Err(format!(
                    "node {id} leads under {:?} in its start {now}, as node {} did in its start {}",
                    sight.vote, led.0, led.1
                ));
            }
        }
        Ok(())
    }
}
