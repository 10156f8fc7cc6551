//! API handlers for the cluster status and the runtime weights.

use super::clients::{Clients, CurrentAnswers, with_servfail};
use super::endpoints::{down_endpoints, override_lines};
use super::own_report::feed_line;
use super::regions::{regions, runtime_weight_line};
use super::summary::SummaryInputs;
use crate::capacity::balancers::by_region;
use crate::context::reports::{Reports, known_nodes, refresh_reports, serving_nodes};
use crate::context::text::format_span;
use crate::context::{Context, Params, Result, now_ms};
use crate::control::warnings::ClusterView;
use crate::control::warnings::suspects::Suspects;
use crate::dns::cluster_servfail::ClusterServfail;
use crate::features::Features;
use crate::health::remarks::Remarks;
use crate::health::routes::covering_measurements;
use crate::hosts::peers::collect_lookups;
use crate::members::quorum::critical_sites;
use crate::{drills, emergency, latency};
use axum::Json;
use gslb_api::{
    ClientsNow, ClientsState, OldMeaning, ReadLabel, ReadParams, RollbackLine, ShiftLine,
    StatusReply, WeightLine, WeightsReply,
};
use gslb_consensus::raft::RaftStatus;
use gslb_data_path::outlook::stuck_names;
use std::sync::Arc;

/// `GET /v1/status`: returns the warnings, regions and nodes of the cluster. Requests a fresh report from every node
/// first.
pub(crate) async fn status(
    features: Arc<Features>,
    reports: Arc<Reports>,
    clients: Arc<Clients>,
    Params(params): Params<ReadParams>,
) -> Result<Json<StatusReply>> {
    // Each of these requests takes a round trip to the most distant node.
    let (at, lookups, measurements, read) = tokio::join!(
        refresh_reports(&features.context),
        collect_lookups(&features.context, &features.host_names),
        covering_measurements(&features.probes),
        features.context.read(params.consistency)
    );
    let (effective, (_, read)) = (features.context.cluster.effective_state(), read?);
    let raft = features.context.cluster.status();
    let (members, observers) = known_nodes(&reports, &effective, &raft).await;
    let nodes = [&*members, &*observers].concat();
    let serving = serving_nodes(&nodes);
    let answers = clients.current_answers(effective).await;
    let balancer_probes = features.capacity.balancer_probes(&answers.state).await;
    let balancers = by_region(&answers.state, &balancer_probes);
    let (state, regions) = (&*answers.state, regions(&answers, &nodes, &balancers));
    let (now_ms, stays) = (now_ms(state), stuck_names(state));
    let suspects = Suspects::find(&clients.recent_changes, &answers.state, now_ms).await;
    let emergency = emergency::lines::noteworthy(&features.context);
    let view = ClusterView {
        state,
        revision: at,
        now_ms,
        regions: &regions,
        members: &members,
        observers: &observers,
        nodes: &nodes,
        serving: &serving,
        stays: &stays,
        emergency: &emergency,
        suspects: &suspects,
        lookups: &lookups,
        balancer_probes: &balancer_probes,
        remarks: &Remarks::new(&measurements),
    };
    Ok(Json(status_reply(&features, &view, &answers, &raft, read)))
}

/// Builds the status from the collected view of the cluster.
fn status_reply(
    features: &Features,
    view: &ClusterView<'_>,
    answers: &CurrentAnswers,
    raft: &RaftStatus,
    read: ReadLabel,
) -> StatusReply {
    let &ClusterView { state, now_ms, regions, nodes, .. } = view;
    let (is_quorum_lost, coded_warnings) = view.warnings(features, raft);
    let findings = view.findings(&coded_warnings, is_quorum_lost);
    let (codes, warnings): (Vec<_>, Vec<_>) = coded_warnings.into_iter().unzip();
    let (down, servfail) =
        (down_endpoints(answers, &features.probes.lines()), ClusterServfail::new(nodes));
    let inputs = SummaryInputs {
        servfail: &servfail,
        answers,
        now_ms,
        regions,
        down: &down,
        nodes: view.serving,
        warnings: &warnings,
        codes: &codes,
        suspects: view.suspects,
        stale_reason: stale_reason(features, raft),
        lost_quorum: is_quorum_lost.then_some((raft, features.context.when_stale)),
    };
    StatusReply {
        summary: emergency::warnings::lead_summary(view.emergency, inputs.summary()),
        clients: clients_now(&inputs),
        region_loss: features.capacity.loss_summary(state),
        cluster: features.context.identity.cluster.clone(),
        asked: features.context.node_id(),
        revision: state.revision(),
        read,
        time_ms: state.time_ms,
        now_ms,
        leader: raft.leader,
        config: state.config_revision(),
        generation: state.generation,
        nodes: nodes.to_vec(),
        critical_sites: critical_sites(state, raft),
        regions: regions.to_vec(),
        down,
        overrides: override_lines(state),
        emergency: view.emergency.to_vec(),
        rollback: RollbackLine::from_state(state, None),
        app_rollbacks: state
            .pending_rollbacks()
            .filter_map(|(owner, _)| RollbackLine::from_state(state, Some(owner?)))
            .collect(),
        drills: drills::reports::running(state),
        latency: (!state.latency.measured.is_empty())
            .then(|| latency::routes::summarize(&state.latency.measured)),
        stays: view.stays.to_vec(),
        old_meaning: OldMeaning::new(&state.old_settings(), &state.config),
        warnings,
        codes,
        findings,
    }
}

/// Returns the health of the answers that clients get, or `None` if there are no steered names.
fn clients_now(inputs: &SummaryInputs<'_>) -> Option<ClientsNow> {
    let (answers, all) = (inputs.answers, inputs.answers.clients.clone()?);
    Some(match inputs.stale_reason {
        Some(_) => ClientsNow { state: ClientsState::Unknown, ..all },
        None => with_servfail(all, inputs.servfail.current_share(&answers.state, &answers.rates)),
    })
}

/// `GET /v1/weights`: lists the runtime weights and shifts.
pub(crate) async fn weights(
    context: Arc<Context>,
    Params(params): Params<ReadParams>,
) -> Result<Json<WeightsReply>> {
    let (state, read) = context.read_effective(params.consistency).await?;
    let lines = state.weights.iter().filter_map(|(key, set)| {
        Some(WeightLine {
            region: key.1.to_string(),
            pool: key.0.as_ref().map(ToString::to_string),
            declared: set.declared,
            runtime: runtime_weight_line(&state, &key)?,
        })
    });
    let weights = lines.collect();
    let shifts = state.shifts.iter().flat_map(|(name, all)| {
        all.iter().rev().map(|shift| ShiftLine {
            name: name.to_string(),
            pool: shift.pool.to_string(),
            per_mille: shift.per_mille,
            actor: shift.actor.clone(),
            at_ms: shift.at_ms,
            changed: shift.changed,
            expires_ms: shift.expires_ms,
        })
    });
    let (revision, shifts) = (state.revision(), shifts.collect());
    Ok(Json(WeightsReply { revision, read, now_ms: now_ms(&state), weights, shifts }))
}

/// Returns the reason if this node's state is too stale to show which answers clients get.
fn stale_reason(features: &Features, raft: &RaftStatus) -> Option<String> {
    if features.context.was_removed() {
        let message = "This node was removed from the cluster, so this status is outdated.";
        return Some(message.to_owned());
    }
    if raft.applied_index == 0 && raft.leader.is_none() {
        let message = "This node has not joined the cluster: it has no data to answer DNS queries.";
        return Some(message.to_owned());
    }
    feed_line(features).filter(|feed| feed.upstream.is_none())?;
    let since = raft.quorum_age_ms.map(|ms| format!(" for {}", format_span(ms / 1_000)));
    Some(format!(
        "This observer has had no contact with the cluster{}: it answers from revision {}, and \
         cannot know what changed since.",
        since.unwrap_or_default(),
        features.context.served()
    ))
}
