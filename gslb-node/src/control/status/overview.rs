//! API handlers for the cluster status and the runtime weights.

use super::clients::Clients;
use super::endpoints::{down_endpoints, override_lines};
use super::own_report::feed_line;
use super::regions::{regions, runtime};
use super::summary::Known;
use crate::context::consistency::config_revision;
use crate::context::reports::{Reports, hear_all, known_nodes};
use crate::context::words::span_words;
use crate::context::{Context, Params, Result, now_ms};
use crate::control::changes::staying::staying;
use crate::control::warnings::Seen;
use crate::features::Features;
use crate::{drills, latency};
use axum::Json;
use gslb_api::{ClientsNow, ClientsState, ReadParams, StatusReply, WeightLine, WeightsReply};
use gslb_consensus::raft::RaftStatus;
use gslb_model::RegionId;
use gslb_state::RuntimeWeight;
use std::sync::Arc;

/// `GET /v1/status`: returns the warnings, regions and nodes of the cluster. Requests a fresh report from every node
/// first.
pub(crate) async fn status(
    features: Arc<Features>,
    reports: Arc<Reports>,
    clients: Arc<Clients>,
    Params(ask): Params<ReadParams>,
) -> Result<Json<StatusReply>> {
    let at = hear_all(&features.context).await;
    let (agreed, read) = features.context.read(ask.consistency).await?;
    let raft = features.context.cluster.status();
    let (members, observers) = known_nodes(&reports, &agreed, &raft).await;
    let nodes = [&*members, &*observers].concat();
    let now = clients.answers_now(agreed).await;
    let balancers = features.capacity.balancer_loads(&now.state).await;
    let (state, regions) = (&*now.state, regions(&now, &nodes, &balancers));
    let (now_ms, stays) = (now_ms(state), staying(state));
    let seen = Seen {
        state,
        at,
        now_ms,
        regions: &regions,
        members: &members,
        observers: &observers,
        nodes: &nodes,
        stays: &stays,
    };
    let (is_lost, told) = seen.warnings(&features, &raft);
    let (codes, warnings): (Vec<_>, Vec<_>) = told.into_iter().unzip();
    let down = down_endpoints(&now, &features.probes.lines());
    let known = Known {
        now: &now,
        now_ms,
        regions: &regions,
        down: &down,
        nodes: &nodes,
        warnings: &warnings,
        codes: &codes,
        blind: blind(&features, &raft),
        lost: is_lost.then_some((&raft, features.context.when_stale)),
    };
    let unknown = |clients| ClientsNow { state: ClientsState::Unknown, ..clients };
    Ok(Json(StatusReply {
        summary: known.summary(),
        clients: match known.blind {
            Some(_) => now.clients.clone().map(unknown),
            None => now.clients.clone(),
        },
        cluster: features.context.identity.cluster.clone(),
        asked: features.context.node_id(),
        revision: state.revision(),
        read,
        time_ms: state.time_ms,
        now_ms,
        leader: raft.leader,
        config: config_revision(state),
        generation: state.generation,
        nodes,
        regions,
        down,
        overrides: override_lines(state),
        drills: drills::reports::running(state),
        latency: (!state.latency.measured.is_empty())
            .then(|| latency::routes::told(&state.latency.measured)),
        stays,
        warnings,
        codes,
    }))
}

/// `GET /v1/weights`: lists the runtime weights.
pub(crate) async fn weights(
    context: Arc<Context>,
    Params(ask): Params<ReadParams>,
) -> Result<Json<WeightsReply>> {
    let (state, read) = context.read(ask.consistency).await?;
    let line = |region: &RegionId, pool: Option<String>, of: &RuntimeWeight| WeightLine {
        region: region.to_string(),
        pool,
        declared: of.declared,
        runtime: runtime(of),
    };
    let of_regions = state.weights.regions.iter().map(|(region, of)| line(region, None, of));
    let pools = state.weights.pools.iter();
    let of_pools = pools.map(|((pool, region), of)| line(region, Some(pool.to_string()), of));
    Ok(Json(WeightsReply {
        revision: state.revision(),
        read,
        now_ms: now_ms(&state),
        weights: of_regions.chain(of_pools).collect(),
    }))
}

/// Returns the reason if this node's state is too stale to show which answers clients get.
fn blind(features: &Features, raft: &RaftStatus) -> Option<String> {
    if features.context.was_removed() {
        let what = "This node was removed from the cluster, so this status is outdated.";
        return Some(what.to_owned());
    }
    if raft.applied_index == 0 && raft.leader.is_none() {
        let what = "This node has not joined the cluster: it has no data to answer DNS queries.";
        return Some(what.to_owned());
    }
    feed_line(features).filter(|feed| feed.upstream.is_none())?;
    let since = raft.quorum_age_ms.map(|ms| format!(" for {}", span_words(ms / 1_000)));
    Some(format!(
        "This observer has had no contact with the cluster{}: it answers from revision {}, and \
         cannot know what changed since.",
        since.unwrap_or_default(),
        features.context.served()
    ))
}
