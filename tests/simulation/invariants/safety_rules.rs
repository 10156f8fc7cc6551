//! Checks rules that must hold for every state and every membership, regardless of the commands that clients sent.

use super::Invariant;
use crate::checker::{ClusterSample, Published};
use std::collections::{BTreeMap, BTreeSet};

/// Time for which a voter still counts as reachable after it was last seen running, in ms. The leader removes a voter
/// only if a majority of the remaining voters is reachable. This time allows for a removal that is delayed while it
/// waits for that majority.
const REACHABLE_MS: u64 = 15_000;

/// Tracks the voters according to the latest leader, and the time at which each node was last seen running.
///
/// A voter change is checked when the leader starts it, not when it completes. A change that removes too many voters
/// might never complete, and would then escape the check.
#[derive(Default)]
pub(super) struct SafetyRules {
    voters: BTreeSet<u64>,
    /// The Raft vote (term and node) of the leader that reported `voters`. It is used to ignore the outdated voters
    /// that a deposed leader reports.
    vote: (u64, u64),
    seen_ms: BTreeMap<u64, u64>,
}

impl SafetyRules {
    fn check_voter_change(&mut self, voters: BTreeSet<u64>, at_ms: u64) -> Result<(), String> {
        let before = std::mem::replace(&mut self.voters, voters);
        let now = &self.voters;
        if before.is_empty() {
            return Ok(());
        }
        let removed: Vec<u64> = before.difference(now).copied().collect();
        let added: Vec<u64> = now.difference(&before).copied().collect();
        if now.is_empty() {
            return Err("there is no voter".to_owned());
        }
        if removed.is_empty() {
            return Ok(());
        }
        let is_reachable = |id: &&u64| {
            self.seen_ms.get(id).is_some_and(|seen| at_ms.saturating_sub(*seen) <= REACHABLE_MS)
        };
        if now.iter().filter(is_reachable).count() <= now.len() / 2 {
            return Err(format!(
                "voters {removed:?} were removed and {added:?} added, but too few of {now:?} were recently reachable"
            ));
        }
        Ok(())
    }
}

impl Invariant for SafetyRules {
    fn name(&self) -> &'static str {
        "safety rules"
    }

    fn check_sample(&mut self, sample: &ClusterSample) -> Result<(), String> {
        let mut leader = None;
        for (id, seen) in sample.nodes {
            let Some(raft) = &seen.raft else { continue };
            self.seen_ms.insert(*id, sample.at_ms);
            // Use only the latest leader's view, because only the leader changes the membership.
            if !raft.leads || raft.vote < self.vote {
                continue;
            }
            leader = Some(raft);
            self.vote = raft.vote;
        }
        // In a joint configuration, the last set of voters is the target of the change.
        if let Some(voters) = leader.and_then(|raft| raft.voters.last())
            && *voters != self.voters
        {
            self.check_voter_change(voters.clone(), sample.at_ms)?;
        }
        Ok(())
    }

    fn check_published(&mut self, published: &Published) -> Result<(), String> {
        let state = published.state;
        let node = published.node;
        for (target, entry) in state.overrides.iter() {
            if entry.expires_ms.is_some_and(|at| at <= state.time_ms) {
                return Err(format!(
                    "on node {node} the override on {target} remains after its expiry"
                ));
            }
        }
        if let Some(at) = state.drills.next_ms().filter(|at| *at <= state.time_ms) {
            return Err(format!("on node {node} a step of a drill was due at {at} ms"));
        }
        if published.is_observer {
            return Ok(());
        }
        if state.nodes.keys().any(|id| *id > state.last_node_id) {
            return Err(format!("node {node} has a member whose ID was never assigned"));
        }
        if let Some(id) = state
            .health
            .votes
            .values()
            .flat_map(|votes| votes.keys())
            .find(|id| !state.nodes.contains_key(id))
        {
            return Err(format!(
                "on node {node} the vote of {id} counts, although that node is not a member"
            ));
        }
        Ok(())
    }
}
