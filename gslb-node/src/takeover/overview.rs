//! The consequences of takeovers that need an operator's attention: lost nodes, conflicts and discarded changes.

use crate::context::Context;
use crate::context::finding::Finding;
use crate::context::text::node_name;
use crate::telemetry::Exposition;
use gslb_api::{ConflictLine, DiscardedChangeLine, DiscardedLine};
use gslb_consensus::raft::SideConflict;
use gslb_state::State;
use gslb_state::takeover::{ChangeRecord, ConflictReason, DiscardedChanges};
use std::fmt;

#[derive(Debug, Default)]
pub(crate) struct Overview {
    /// The names of the members that have neither rejoined nor been removed.
    pub(super) lost: Vec<String>,
    pub(super) rollovers_paused: bool,
    pub(super) conflicts: Vec<ConflictLine>,
    pub(super) discarded: Vec<DiscardedLine>,
}

impl Overview {
    /// Combines `state` with the facts that this node could not commit.
    pub(crate) fn new(context: &Context, state: &State) -> Self {
        let local = context.cluster.takeover_status();
        let discarded = state.takeovers.discarded.iter().chain(&local.discarded);
        Self {
            lost: state.takeovers.lost.iter().map(|id| node_name(state, *id)).collect(),
            rollovers_paused: state.rollovers_paused(),
            conflicts: local.conflicts.iter().map(|side| conflict_line(state, side)).collect(),
            discarded: discarded.map(discarded_line).collect(),
        }
    }
}

/// Returns the note for a change that is committed while the cluster is split.
pub(crate) fn split_note(context: &Context) -> Option<Finding> {
    let conflicts = context.cluster.takeover_status().conflicts;
    let others: Vec<String> =
        conflicts.into_iter().flat_map(|side| side.nodes.into_values()).collect();
    if others.is_empty() {
        return None;
    }

    let own = &context.identity.name;
    let problem = format!("the cluster is split: only the side of {own} has this change");
    let advice = format!(
        "The other side ({}) does not serve it, and choosing that side discards it",
        others.join(", ")
    );
    Some(Finding::reply(problem).advice(advice))
}

pub(crate) fn write_metrics(context: &Context, out: &mut Exposition<'_>) -> fmt::Result {
    let (state, local) = (context.cluster.state(), context.cluster.takeover_status());
    let help = "Members that have neither rejoined nor been removed since a takeover";
    out.gauge("nodes_lost", help, state.takeovers.lost.len() as f64)?;
    let help = "1 while DNSSEC key rollovers are paused because of a takeover";
    out.gauge("key_rollovers_paused", help, f64::from(state.rollovers_paused()))?;
    let help = "1 while the cluster has several sides, and an admin has to choose one";
    out.gauge("cluster_split", help, f64::from(!local.conflicts.is_empty()))
}

fn conflict_line(state: &State, conflict: &SideConflict) -> ConflictLine {
    let reason = match &conflict.reason {
        // The replicated text has the node's number. A side that removed the node has no record of its name.
        ConflictReason::RemovedNode { id } => {
            let name = conflict.nodes.get(id).cloned().unwrap_or_else(|| node_name(state, *id));
            format!("node {name} took over, but the returning nodes have removed it")
        }
        other => other.to_string(),
    };
    ConflictLine {
        nodes: conflict.nodes.values().cloned().collect(),
        code: conflict.reason.code().to_owned(),
        reason,
    }
}

pub(super) fn discarded_line(discarded: &DiscardedChanges) -> DiscardedLine {
    let change_line = |record: &ChangeRecord| DiscardedChangeLine {
        revision: record.revision,
        at_ms: record.at_ms,
        actor: record.actor.clone(),
        change: record.change.clone(),
        reason: record.reason.clone(),
    };
    DiscardedLine {
        node: discarded.node_name.clone(),
        file: Some(discarded.file.clone()).filter(|file| !file.is_empty()),
        at_ms: discarded.at_ms,
        changes: discarded.changes.iter().map(change_line).collect(),
        omitted: discarded.omitted,
    }
}
