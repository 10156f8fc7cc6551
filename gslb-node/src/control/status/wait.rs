//! API handlers that report this node's state, and wait until every node serves a revision.

use crate::context::peers::PEER_TIMEOUT;
use crate::context::reports::Reports;
use crate::context::{ApiError, Context, Params, Result};
use axum::Json;
use gslb_api::{
    NodeBehind, NodeParams, NodeReport, NodeStatus, PendingChange, WAIT_MS_MAX, WaitParams,
    WaitReply, duration,
};
use gslb_consensus::raft::SideConflict;
use gslb_state::Revision;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// Maximum time for which a node holds a long-poll request, in ms.
const HOLD_MS_MAX: u64 = 3_000;
/// Interval at which the observers' reports are polled.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Delay between attempts to reach a node that did not respond.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Handles the operation `GetNode`.
pub(crate) async fn node(
    reports: Arc<Reports>,
    Params(params): Params<NodeParams>,
) -> Result<Json<NodeReport>> {
    if let Some(text) = &params.at_least {
        let revision: Revision =
            text.parse().map_err(|e| ApiError::bad_request(format!("`at_least`: {e}")))?;
        let hold = Duration::from_millis(params.wait_ms.min(HOLD_MS_MAX));
        let _ = timeout(hold, until_served(&reports.context, revision)).await;
    }
    Ok(Json(reports.report()))
}

/// Handles the operation `WaitForRevision`.
pub(crate) async fn wait(
    context: Arc<Context>,
    Params(params): Params<WaitParams>,
) -> Result<Json<WaitReply>> {
    let limit_ms = duration("timeout", &params.timeout)?;
    if limit_ms > WAIT_MS_MAX {
        let message = format!("`timeout` is {}; the maximum is 5m", params.timeout);
        return Err(ApiError::bad_request(message));
    }
    let start = Instant::now();
    let deadline = start + Duration::from_millis(limit_ms);
    let state = context.cluster.state();
    let other_side = |id: &u64| {
        let mut conflicts = context.cluster.takeover_status().conflicts.into_iter();
        conflicts.find(|side| side.nodes.contains_key(id)).as_ref().map(outcome_on_other_side)
    };
    // Include the lost nodes: a lost node that responds is either about to rejoin, or on the other side of a conflict.
    let members = state.nodes.iter().filter(|(id, _)| !state.is_witness(**id));
    let waits = members.map(async |(id, record)| {
        let outcome = match other_side(id) {
            Some(outcome) => outcome,
            None => wait_for_node(&context, *id, params.revision, deadline).await,
        };
        // The wait itself may have revealed a conflict.
        (record.name.clone(), other_side(id).unwrap_or(outcome))
    });
    let mut outcomes = futures::future::join_all(waits).await;
    // The other side may also have nodes that this side has removed, or has never known.
    for side in &context.cluster.takeover_status().conflicts {
        let unlisted = side.nodes.iter().filter(|(id, _)| !state.nodes.contains_key(*id));
        outcomes.extend(unlisted.map(|(_, name)| (name.clone(), outcome_on_other_side(side))));
    }
    let (mut serving, mut behind, mut silent) = (Vec::new(), Vec::new(), Vec::new());
    let observer_outcomes = wait_for_observers(&context, params.revision, deadline).await;
    for (name, outcome) in outcomes.into_iter().chain(observer_outcomes) {
        match outcome {
            WaitOutcome::Serves => serving.push(name),
            WaitOutcome::Behind(served) => {
                behind.push(NodeBehind { name, served: served.map(|r| r.to_string()) });
            }
            WaitOutcome::Silent => silent.push(name),
        }
    }
    let waited_ms = u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX);
    let (done, revision) = (behind.is_empty(), params.revision);
    Ok(Json(WaitReply { done, revision, waited_ms, serving, behind, silent }))
}

/// Waits until every reachable observer serves the revision, or until the deadline.
async fn wait_for_observers(
    context: &Context,
    revision: Revision,
    deadline: Instant,
) -> Vec<(String, WaitOutcome)> {
    loop {
        let observers = context.observers(&context.cluster.state()).await;
        let outcome = |status: &NodeStatus| match &status.report {
            Some(report) if serves(context, report, revision) => WaitOutcome::Serves,
            Some(report) if status.heard => WaitOutcome::Behind(Some(report.served)),
            _ => WaitOutcome::Silent,
        };
        let outcomes: Vec<WaitOutcome> = observers.iter().map(outcome).collect();
        let is_behind = outcomes.iter().any(|outcome| matches!(outcome, WaitOutcome::Behind(_)));
        if !is_behind || Instant::now() + POLL_INTERVAL >= deadline {
            return observers.into_iter().map(|status| status.node.name).zip(outcomes).collect();
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns whether a node serves the change at `revision`.
///
/// A drain or a weight change can count as served even while the node is still building an earlier, large change.
fn serves(context: &Context, report: &NodeReport, revision: Revision) -> bool {
    report.served >= revision
        || report.pending.as_ref().is_some_and(|pending| serves_early(context, pending, revision))
}

fn serves_early(context: &Context, pending: &PendingChange, revision: Revision) -> bool {
    pending.traffic_served >= revision && context.cluster.state().is_traffic_change(revision)
}

/// Waits until this node [serves] the change at `revision`.
async fn until_served(context: &Context, revision: Revision) {
    let (mut served, mut pending) = (context.served.clone(), context.pending.clone());
    let whole = async { served.wait_for(|served| *served >= revision).await.is_ok() };
    let early = async {
        pending.wait_for(|pending| serves_early(context, pending, revision)).await.is_ok()
    };
    tokio::select! {
        true = whole => {}
        true = early => {}
        else => std::future::pending().await,
    }
}

enum WaitOutcome {
    Serves,
    /// The node is alive, but does not serve the requested revision. The value is the revision that it last reported.
    Behind(Option<Revision>),
    /// The node has not responded for 5 s.
    Silent,
}

/// Returns the outcome for a node on another side of a split cluster. That node never serves a change of this side,
/// even if its own revision is higher.
fn outcome_on_other_side(side: &SideConflict) -> WaitOutcome {
    if side.is_reachable { WaitOutcome::Behind(None) } else { WaitOutcome::Silent }
}

/// Waits until one node serves the revision or counts as silent, or until the deadline.
async fn wait_for_node(
    context: &Context,
    id: u64,
    revision: Revision,
    deadline: Instant,
) -> WaitOutcome {
    if id == context.node_id() {
        return match timeout_at(deadline, until_served(context, revision)).await {
            Ok(()) => WaitOutcome::Serves,
            Err(_) => WaitOutcome::Behind(Some(context.served())),
        };
    }
    loop {
        let remaining = deadline.saturating_duration_since(Instant::now());
        let hold = remaining.min(Duration::from_millis(HOLD_MS_MAX));
        let path = format!("/v1/node?at_least={revision}&wait_ms={}", hold.as_millis());
        let report = context.fetch_report(id, &path, hold + PEER_TIMEOUT).await;
        if report.as_ref().is_some_and(|report| serves(context, report, revision)) {
            return WaitOutcome::Serves;
        }
        if report.is_none() && context.heartbeats.is_silent(id) && !context.cluster.is_alive(id) {
            return WaitOutcome::Silent;
        }
        if Instant::now() + RETRY_DELAY >= deadline {
            return WaitOutcome::Behind(context.heartbeats.last(id).map(|s| s.report.served));
        }
        if report.is_none() {
            sleep(RETRY_DELAY).await;
        }
    }
}
