//! Warnings and metrics about the members and observers of the cluster.
//!
//! ```text
//! node reports, Raft status -> alarms: quorum, unreachable, upgrade, self_checks -> status
//!                          `-> observers, name_servers -> status;  Raft status -> metrics
//! ```

pub(crate) mod alarms;
pub(crate) mod metrics;
pub(crate) mod name_servers;
pub(crate) mod observers;
pub(crate) mod quorum;
mod self_checks;
mod unreachable;
pub(crate) mod upgrade;

use crate::config::WhenStale;
use crate::context::reports::reachable_reports;
use gslb_api::{NodeReport, NodeRole, NodeStatus};
use gslb_consensus::raft::{RaftStatus, Timers};
use gslb_state::Generation;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy)]
pub(crate) struct Members<'a> {
    pub(crate) nodes: &'a [NodeStatus],
    /// The names of recently removed nodes, by node ID.
    pub(crate) former_names: &'a BTreeMap<u64, String>,
    pub(crate) raft: &'a RaftStatus,
    pub(crate) timers: Timers,
    pub(crate) when_stale: WhenStale,
    /// The format generation of the replicated state.
    pub(crate) generation: Generation,
    /// The nodes that have committed a different log. Their revisions are not comparable with this node's.
    pub(crate) other_side: &'a BTreeSet<u64>,
}

impl Members<'_> {
    pub(crate) fn name(&self, id: u64) -> String {
        self.status(id).map_or_else(|| format!("node {id}"), |n| n.node.name.clone())
    }

    pub(crate) fn address(&self, id: u64) -> &str {
        self.status(id).map_or("its address", |n| n.node.raft.as_str())
    }

    pub(crate) fn is_reachable(&self, id: u64) -> bool {
        self.status(id).is_some_and(|n| n.heard)
    }

    pub(crate) fn reports(&self) -> impl Iterator<Item = &NodeReport> {
        reachable_reports(self.nodes)
    }

    /// Returns the voters that are unreachable or unable to vote, and the total number of voters. During a membership
    /// change, both refer to the set of voters that can tolerate the fewest further failures.
    pub(crate) fn lost_voters(&self) -> (Vec<u64>, usize) {
        let stopped = |report: &NodeReport| {
            report.is_stranger || report.role == NodeRole::Stopped || report.disk.hangs()
        };
        let lost = |id: &u64| {
            let status = self.status(*id);
            status.is_some_and(|n| !n.heard || n.report.as_ref().is_some_and(stopped))
        };
        let count = |voters: &BTreeSet<u64>| {
            (voters.iter().copied().filter(lost).collect::<Vec<u64>>(), voters.len())
        };
        let spare = |(missing, voters): &(Vec<u64>, usize)| {
            (voters.saturating_sub(1) / 2) as i64 - missing.len() as i64
        };
        self.raft.joint_voters.iter().map(count).min_by_key(spare).unwrap_or_else(|| {
            count(&self.raft.members.iter().filter(|m| m.voter).map(|m| m.id).collect())
        })
    }

    pub(crate) fn names(&self, ids: &[u64]) -> String {
        ids.iter().map(|id| self.name(*id)).collect::<Vec<_>>().join(", ")
    }

    fn status(&self, id: u64) -> Option<&NodeStatus> {
        self.nodes.iter().find(|n| n.node.id == id)
    }
}
