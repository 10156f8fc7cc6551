//! Warnings and metrics about the members and observers of the cluster.
//!
//! ```text
//! node reports, Raft status -> alarms: quorum, unreachable, upgrade, self_checks -> status
//!                          `-> observers, name_servers -> status;  Raft status -> metrics
//! ```

pub(crate) mod alarms;
pub(crate) mod metrics;
pub(crate) mod name_servers;
mod observers;
pub(crate) mod quorum;
mod self_checks;
mod unreachable;
pub(crate) mod upgrade;

use crate::config::WhenStale;
use crate::context::Context;
use crate::context::consistency::has_lost_quorum;
use crate::context::finding::Finding;
use crate::context::reports::reachable_reports;
use gslb_api::{MemberKind, NodeReport, NodeRole, NodeStatus};
use gslb_consensus::raft::{RaftStatus, Timers};
use gslb_state::{Generation, Revision, State};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) struct Inputs<'a> {
    pub(crate) context: &'a Context,
    pub(crate) state: &'a State,
    pub(crate) raft: &'a RaftStatus,
    pub(crate) members: &'a [NodeStatus],
    pub(crate) observers: &'a [NodeStatus],
    /// The members, followed by the observers.
    pub(crate) nodes: &'a [NodeStatus],
    /// The revision of the replicated state when the nodes were polled.
    pub(crate) revision: Revision,
    pub(crate) now_ms: u64,
    /// The time on the voters' clocks.
    pub(crate) voters_ms: u64,
}

/// Returns the findings about members and observers. Within each code, the most urgent come first.
pub(crate) fn findings(inputs: &Inputs<'_>) -> Vec<Finding> {
    let &Inputs { context, state, nodes, .. } = inputs;
    let in_maintenance = &nodes_in_maintenance(inputs);

    let mut findings = member_alarms(inputs, in_maintenance);
    let heartbeats = &context.heartbeats;
    findings.extend(name_servers::warnings(
        state,
        nodes,
        in_maintenance,
        heartbeats,
        inputs.now_ms,
    ));
    findings.extend(observers::warnings(inputs.observers, inputs.revision));
    findings.extend(upgrade::note(nodes, state.stored().generation));
    findings.extend(alarms::time_note(state.time_ms, inputs.voters_ms));
    findings
}

/// Returns whether this node is a member whose state may be outdated, because it was removed or has no quorum.
pub(crate) fn is_stale(context: &Context, raft: &RaftStatus) -> bool {
    !context.cluster.is_observer() && (context.was_removed() || has_lost_quorum(raft))
}

/// Returns the members that have stopped during their drain. Without a quorum, no absence counts as planned, because
/// starting any voter helps.
fn nodes_in_maintenance(inputs: &Inputs<'_>) -> BTreeSet<u64> {
    if is_stale(inputs.context, inputs.raft) {
        return BTreeSet::new();
    }

    let absent = inputs.members.iter().filter(|status| !status.heard && status.node.seat.drained);
    let ids = absent.map(|status| status.node.id);
    ids.filter(|id| !inputs.context.heartbeats.has_failed_undrained(*id)).collect()
}

fn member_alarms(inputs: &Inputs<'_>, in_maintenance: &BTreeSet<u64>) -> Vec<Finding> {
    let &Inputs { context, state, .. } = inputs;
    if context.cluster.is_observer() {
        let lacks_voter = inputs.members.iter().any(is_unheard_voter);
        let warning = observers::disconnected_warning(context);
        return Vec::from_iter(warning.map(|warning| warning.critical_if(lacks_voter)));
    }
    if context.was_removed() {
        return vec![quorum::removed_alarm()];
    }

    // Lost nodes have their own warning.
    let mut nodes = inputs.members.to_vec();
    nodes.retain(|status| status.node.member != MemberKind::Lost);
    let former_nodes = state.former_nodes.recent(state.time_ms);
    let former_names: BTreeMap<u64, String> =
        former_nodes.map(|node| (node.id, node.record.name.clone())).collect();
    let conflicts = context.cluster.takeover_status().conflicts;
    let other_side: BTreeSet<u64> =
        conflicts.into_iter().flat_map(|side| side.nodes.into_keys()).collect();
    let members = Members {
        nodes: &nodes,
        former_names: &former_names,
        raft: inputs.raft,
        timers: context.cluster.timers(),
        when_stale: context.when_stale,
        generation: state.stored().generation,
        supports_takeover: state.supports_takeover(),
        other_side: &other_side,
        in_maintenance,
    };

    members.alarms(inputs.revision)
}

fn is_unheard_voter(status: &NodeStatus) -> bool {
    !status.heard && status.node.member == MemberKind::Voter
}

#[derive(Clone, Copy)]
pub(crate) struct Members<'a> {
    pub(crate) nodes: &'a [NodeStatus],
    /// The names of recently removed nodes, by node ID.
    pub(crate) former_names: &'a BTreeMap<u64, String>,
    pub(crate) raft: &'a RaftStatus,
    pub(crate) timers: Timers,
    pub(crate) when_stale: WhenStale,
    /// The format generation that the log has reached.
    pub(crate) generation: Generation,
    pub(crate) supports_takeover: bool,
    /// The nodes that have committed a different log. Their revisions are not comparable with this node's.
    pub(crate) other_side: &'a BTreeSet<u64>,
    /// The nodes that are unreachable because of planned work.
    pub(crate) in_maintenance: &'a BTreeSet<u64>,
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
