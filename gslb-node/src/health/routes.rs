//! API handlers for probe measurements, health transitions, frozen verdicts and the heartbeats of push monitors.

use super::Probes;
use crate::context::peers::PEER_TIMEOUT;
use crate::context::{ApiError, Context, Operator, Params, Result, now_ms};
use axum::Json;
use axum::extract::Path;
use axum::http::StatusCode;
use futures::future::join_all;
use gslb_api::{FrozenPool, ProbeLine, PulseReply, ReadParams, TurnLine, TurnsReply};
use gslb_model::EndpointId;
use gslb_state::access::Action;
use gslb_state::{HealthTransition, State};
use std::sync::Arc;
use tokio::time::timeout;

/// Handles the operation `ListTransitions`.
pub(crate) async fn transitions(
    context: Arc<Context>,
    Params(params): Params<ReadParams>,
) -> Result<Json<TurnsReply>> {
    let (state, read) = context.read(params.consistency).await?;
    let line = |transition: &HealthTransition| TurnLine {
        index: transition.index,
        at_ms: transition.at_ms,
        endpoint: transition.endpoint.to_string(),
        up: transition.up && !transition.is_held(),
        failing: transition.is_held(),
        degraded: transition.degraded.map(Into::into),
        ups: transition.votes.0,
        downs: transition.votes.1,
        reason: transition.reason.clone(),
    };
    Ok(Json(TurnsReply {
        revision: state.revision(),
        read,
        now_ms: now_ms(&state),
        turns: state.health_transitions.newest().map(line).collect(),
    }))
}

/// Handles the operation `SendHeartbeat`.
pub(crate) async fn heartbeat(
    probes: Arc<Probes>,
    operator: Operator,
    Path(endpoint): Path<String>,
) -> Result<Json<PulseReply>> {
    let state = probes.context.cluster.state();
    let unknown = || ApiError::not_found(format!("there is no endpoint {endpoint}"));
    let id: EndpointId = endpoint.parse().map_err(|_| unknown())?;
    let (pool, declared) = state.config.endpoint(&id).ok_or_else(unknown)?;
    let region = declared.physical_region();
    operator.principal.permit(&state, Action::PushHealth(Some((&pool.id, region))))?;

    let own = probes.pushed.beat(&id).then_some(probes.context.node_id());
    let peers = responsive_peers(&probes.context);
    let forwarded = join_all(peers.map(|node| forward_heartbeat(&probes.context, node, &id))).await;
    let heard_by: Vec<u64> = own.into_iter().chain(forwarded.into_iter().flatten()).collect();
    if heard_by.is_empty() {
        let message = format!("{id} has no push monitor: see `kind = \"push\"`");
        return Err(ApiError::not_found(message));
    }
    Ok(Json(PulseReply { heard_by }))
}

/// Returns the other serving members, except for the silent ones.
pub(super) fn responsive_peers(context: &Context) -> impl Iterator<Item = u64> {
    context.other_serving_members().into_iter().filter(|node| !context.heartbeats.is_silent(*node))
}

/// Forwards an endpoint's heartbeat to another node. Returns the ID of that node if it recorded the heartbeat.
async fn forward_heartbeat(context: &Context, node: u64, endpoint: &EndpointId) -> Option<u64> {
    let peer = context.cluster.peer(node);
    let path = format!("/v1/pulses/{endpoint}");
    let response = timeout(PEER_TIMEOUT, peer.post(&path, "")).await;
    matches!(response, Ok(Ok((200, _)))).then_some(node)
}

/// Returns the probe measurements of all reachable nodes.
pub(crate) async fn all_measurements(probes: &Probes) -> Vec<ProbeLine> {
    let mut all = probes.lines();
    let others = responsive_peers(&probes.context);
    let remote = join_all(others.map(|node| fetch_measurements(&probes.context, node))).await;
    all.extend(remote.into_iter().flatten());
    all.sort_by_cached_key(|line| (line.endpoint.clone(), line.monitor.clone(), line.node));
    all
}

/// Returns measurements that cover every endpoint: those of this node, or of all nodes if a monitor divides the probes,
/// the nodes disagree, or this node lacks a result.
pub(crate) async fn covering_measurements(probes: &Probes) -> Vec<ProbeLine> {
    let state = probes.context.cluster.state();
    let is_divided = state.config.monitors.values().any(|monitor| monitor.limits_probers());
    if !is_divided && state.disputed.is_empty() {
        let own = probes.lines();
        if own.iter().all(is_conclusive) {
            return own;
        }
    }
    all_measurements(probes).await
}

/// Returns whether a probe has a result for its endpoint, and for each of its addresses.
fn is_conclusive(probe: &ProbeLine) -> bool {
    probe.inconclusive_ms.is_none()
        && probe.addresses.values().all(|address| address.inconclusive_ms.is_none())
}

async fn fetch_measurements(context: &Context, node: u64) -> Vec<ProbeLine> {
    let peer = context.cluster.peer(node);
    match timeout(PEER_TIMEOUT, peer.get("/v1/probes")).await {
        Ok(Ok((200, body))) => serde_json::from_slice(&body).unwrap_or_default(),
        _ => Vec::new(),
    }
}

pub(crate) fn frozen(state: &State) -> Vec<FrozenPool> {
    let mut frozen = Vec::new();
    for pool in state.brakes.pools.keys() {
        let Some(since_ms) = state.brakes.since(pool) else { continue };
        let held = state.held_by_brake(pool).iter().map(ToString::to_string).collect();
        frozen.push(FrozenPool { pool: pool.to_string(), since_ms, held });
    }
    frozen
}

pub(crate) async fn peer_heartbeat(
    probes: Arc<Probes>,
    Path(endpoint): Path<String>,
) -> StatusCode {
    let is_recorded = endpoint.parse().is_ok_and(|id| probes.pushed.beat(&id));
    if is_recorded { StatusCode::OK } else { StatusCode::NOT_FOUND }
}
