//! API handlers for probe measurements, health transitions, frozen verdicts and the heartbeats of push monitors.

use super::Probes;
use crate::context::peers::PEER_TIMEOUT;
use crate::context::{ApiError, Context, Operator, Params, Result, now_ms};
use axum::Json;
use axum::body::Bytes;
use axum::extract::Path;
use axum::http::StatusCode;
use futures::future::join_all;
use gslb_api::{FrozenPool, ProbeLine, PulseReply, ReadParams, TurnLine, TurnsReply};
use gslb_model::EndpointId;
use gslb_state::access::Action;
use gslb_state::{HealthTransition, State};
use std::sync::Arc;
use tokio::task::spawn_blocking;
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

/// The probe measurements of other nodes, as they have sent them. Decoding them is slow in a large cluster.
#[derive(Default)]
pub(crate) struct PeerMeasurements(Vec<Bytes>);

impl PeerMeasurements {
    /// Fetches the measurements of all reachable nodes.
    pub(crate) async fn fetch(probes: &Probes) -> Self {
        let others = responsive_peers(&probes.context);
        let bodies = join_all(others.map(|node| fetch_measurements(&probes.context, node))).await;
        Self(bodies.into_iter().flatten().collect())
    }

    /// Fetches them only if this node's own do not cover every endpoint: if a monitor divides the probes, the nodes
    /// disagree, or this node lacks a result.
    pub(crate) async fn fetch_if_needed(probes: &Probes) -> Self {
        let state = probes.context.cluster.state();
        let is_divided = state.config.monitors.values().any(|monitor| monitor.limits_probers());
        if is_divided || !state.disputed.is_empty() || probes.measures.has_inconclusive() {
            Self::fetch(probes).await
        } else {
            Self::default()
        }
    }

    pub(crate) fn decode(&self) -> Vec<ProbeLine> {
        let decode = |body: &Bytes| serde_json::from_slice::<Vec<ProbeLine>>(body);
        self.0.iter().flat_map(|body| decode(body).unwrap_or_default()).collect()
    }
}

pub(crate) fn sorted(mut lines: Vec<ProbeLine>) -> Vec<ProbeLine> {
    lines.sort_by(|a, b| (&a.endpoint, &a.monitor, a.node).cmp(&(&b.endpoint, &b.monitor, b.node)));
    lines
}

/// Handles another node's request for the measurements of this one.
pub(crate) async fn for_peer(probes: Arc<Probes>) -> Result<Vec<u8>> {
    let encode = move || serde_json::to_vec(&probes.lines()).unwrap_or_default();
    spawn_blocking(encode).await.map_err(ApiError::internal)
}

async fn fetch_measurements(context: &Context, node: u64) -> Option<Bytes> {
    let peer = context.cluster.peer(node);
    match timeout(PEER_TIMEOUT, peer.get("/v1/probes")).await {
        Ok(Ok((200, body))) => Some(body),
        _ => None,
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
