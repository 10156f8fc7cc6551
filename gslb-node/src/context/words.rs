//! The members of the cluster, as far as the asked node knows how they are.

use crate::config::WhenStale;
use gslb_api::{NodeReport, NodeRole, NodeStatus};
use gslb_consensus::raft::{RaftStatus, Timers};
use gslb_state::State;
use std::fmt::Display;

#[derive(Clone, Copy)]
pub(crate) struct Members<'a> {
    pub(crate) nodes: &'a [NodeStatus],
    pub(crate) raft: &'a RaftStatus,
    pub(crate) timers: Timers,
    pub(crate) when_stale: WhenStale,
}

impl Members<'_> {
    pub(crate) fn name(&self, id: u64) -> String {
        self.status(id).map_or_else(|| format!("node {id}"), |n| n.node.name.clone())
    }

    pub(crate) fn address(&self, id: u64) -> &str {
        self.status(id).map_or("its address", |n| n.node.raft.as_str())
    }

    pub(crate) fn hears(&self, id: u64) -> bool {
        self.status(id).is_some_and(|n| n.heard)
    }

    pub(crate) fn reports(&self) -> impl Iterator<Item = &NodeReport> {
        heard_reports(self.nodes)
    }

    /// The voters that are not heard or do not vote, and the number of all.
    pub(crate) fn lost_voters(&self) -> (Vec<u64>, usize) {
        let voters: Vec<u64> = self.raft.members.iter().filter(|m| m.voter).map(|m| m.id).collect();
        let stopped = |report: &NodeReport| report.is_stranger || report.role == NodeRole::Stopped;
        let lost = |id: &u64| {
            let status = self.status(*id);
            status.is_some_and(|n| !n.heard || n.report.as_ref().is_some_and(stopped))
        };
        (voters.iter().copied().filter(lost).collect(), voters.len())
    }

    pub(crate) fn names(&self, ids: &[u64]) -> String {
        ids.iter().map(|id| self.name(*id)).collect::<Vec<_>>().join(", ")
    }

    fn status(&self, id: u64) -> Option<&NodeStatus> {
        self.nodes.iter().find(|n| n.node.id == id)
    }
}

pub(crate) fn heard_reports(nodes: &[NodeStatus]) -> impl Iterator<Item = &NodeReport> {
    nodes.iter().filter(|node| node.heard).filter_map(|node| node.report.as_ref())
}

/// The name of a member; the number of one that was removed.
pub(crate) fn node_name(state: &State, id: u64) -> String {
    state.nodes.get(&id).map_or_else(|| id.to_string(), |record| record.name.clone())
}

/// Returns " (by OWNER: REASON)", or an empty string on an observer, which receives neither.
pub(crate) fn attribution(owner: &str, reason: &str) -> String {
    if owner.is_empty() { String::new() } else { format!(" (by {owner}: {reason})") }
}

pub(crate) fn first_and_more(things: &[impl Display]) -> String {
    match things {
        [] => String::new(),
        [only] => only.to_string(),
        [first, others @ ..] => format!("{first} and {} more", others.len()),
    }
}

/// A span in its largest unit.
pub(crate) fn span_words(seconds: u64) -> String {
    match seconds {
        172_800.. => format!("{} days", seconds / 86_400),
        7_200.. => format!("{} hours", seconds / 3_600),
        120.. => format!("{} minutes", seconds / 60),
        _ => format!("{seconds} s"),
    }
}
