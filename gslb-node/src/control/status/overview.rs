//! API handlers for the cluster status and the runtime weights.

use super::clients::{Clients, CurrentAnswers, with_servfail};
use super::endpoints::{down_endpoints, override_lines};
use super::own_report::feed_line;
use super::regions::{regions, runtime_weight_line};
use super::summary::SummaryInputs;
use crate::capacity::balancers::by_region;
use crate::certificates::expiries::certificate_reports;
use crate::context::ApiError;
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
use crate::incidents::grouping::Incident;
use crate::members::quorum::critical_sites;
use crate::outcomes::Evidence;
use crate::outcomes::advice::Advisor;
use crate::zones::primary::failed_copies::FailedCopies;
use crate::{drills, emergency, latency};
use axum::Json;
use gslb_api::{
    ClientsNow, ClientsState, IncidentLine, OldMeaning, OverrideScope, ReadLabel, RollbackLine,
    SettingsParams, ShiftLine, StatusParams, StatusReply, WarningCode, WeightLine, WeightsReply,
};
use gslb_consensus::raft::RaftStatus;
use gslb_data_path::outlook::stuck_names;
use gslb_state::State;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// Handles the operation `GetStatus`.
pub(crate) async fn status(
    features: Arc<Features>,
    reports: Arc<Reports>,
    clients: Arc<Clients>,
    Params(params): Params<StatusParams>,
) -> Result<Json<StatusReply>> {
    let app = params.app.as_ref();
    app.into_iter().try_for_each(|app| features.context.cluster.state().check_app(app))?;
    // Each of these requests takes a round trip to the most distant node.
    let (at, lookups, measurements, read) = tokio::join!(
        refresh_reports(&features.context),
        collect_lookups(&features.context, &features.host_names),
        covering_measurements(&features.probes),
        features.context.read(params.consistency)
    );
    let (effective, (_, read)) = (features.context.cluster.served_state(), read?);
    let raft = features.context.cluster.status();
    let (members, observers) = known_nodes(&reports, &effective, &raft).await;
    let nodes = [&*members, &*observers].concat();
    let serving = serving_nodes(&nodes);
    let mut answers = clients.current_answers(effective).await;
    let now_ms = now_ms(&answers.state);
    let mut suspects = Suspects::find(&clients.recent_changes, &answers, now_ms).await;
    let mut servfail = ClusterServfail::new(&nodes);
    if let Some(app) = app.cloned() {
        answers = Arc::new(
            spawn_blocking(move || answers.of_app(&app)).await.map_err(ApiError::internal)?,
        );
        suspects.retain_pools_of(&answers.state);
        servfail.retain_names_of(&answers.state);
    }
    let (zones, current) = (Arc::clone(&features.zones), Arc::clone(&answers));
    let failed_copies =
        spawn_blocking(move || FailedCopies::find(&zones, &current.state, &current.checks));
    let failed_copies = failed_copies.await.map_err(ApiError::internal)?;
    let balancer_probes = features.capacity.balancer_probes(&answers.state).await;
    let balancers = by_region(&answers.state, &balancer_probes);
    let (state, regions) = (&answers.state, regions(&answers, &nodes, &balancers));
    let stays = stuck_names(state);
    let emergency = emergency::lines::noteworthy(&features.context);
    let evidence = Evidence { state, checks: &answers.checks, requests: &answers.requests, now_ms };
    let view = ClusterView {
        state,
        app,
        servfail: &servfail,
        revision: at,
        voters_ms: features.context.cluster.voters_ms(),
        expiries: &features.expiries.list(certificate_reports(&nodes)),
        now_ms,
        regions: &regions,
        members: &members,
        observers: &observers,
        nodes: &nodes,
        serving: &serving,
        stays: &stays,
        failing: &answers.failing,
        outcomes: &answers.outcomes,
        requests: &answers.requests,
        emergency: &emergency,
        suspects: &suspects,
        failed_copies: &failed_copies,
        lookups: &lookups,
        balancer_probes: &balancer_probes,
        advisor: &Advisor::new(evidence, &balancer_probes),
        remarks: &Remarks::new(&measurements),
    };
    let reply = status_reply(&features, &view, &answers, &raft, read);
    Ok(Json(if app.is_some() { without_other_apps(reply, state) } else { reply }))
}

/// Removes the parts of a status that do not concern the pools in `state`.
fn without_other_apps(mut reply: StatusReply, state: &State) -> StatusReply {
    let config = &state.config;
    reply.regions.retain(|region| !region.pools.is_empty());
    let has_region = |id: &str| reply.regions.iter().any(|region| region.id == id);
    let has_pool =
        |pool: &Option<String>| pool.as_deref().is_none_or(|id| config.pools.contains_key(id));
    reply.overrides.retain(|set| match set.scope {
        OverrideScope::Endpoint => {
            set.target.parse().is_ok_and(|id| config.endpoint(&id).is_some())
        }
        _ => has_region(&set.target) && has_pool(&set.pool),
    });
    reply.drills.retain(|drill| {
        has_region(&drill.region)
            && has_pool(&drill.pool)
            && (drill.app.is_none() || drill.app == reply.app)
    });
    reply.app_rollbacks.retain(|rollback| rollback.app == reply.app);
    StatusReply {
        region_loss: None,
        rollback: None,
        latency: None,
        old_meaning: None,
        critical_sites: Vec::new(),
        expiries: Vec::new(),
        ..reply
    }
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
    let lacks_quorum = is_quorum_lost && !features.context.was_removed();
    let findings = view.findings(&coded_warnings, &answers.incidents, lacks_quorum);
    let mut below = BTreeMap::<_, Vec<&str>>::new();
    for it in findings.iter().filter(|it| it.code != WarningCode::RegionOut) {
        below.entry(it.incident.clone()).or_default().push(&it.text);
    }
    let with_next_step = |it: &Incident| IncidentLine {
        next_step: Some(it.next_step(view.advisor, view.stays, !is_quorum_lost)),
        ..it.line_above(below.get(&Some(it.id())).map_or(&[], Vec::as_slice))
    };
    let (codes, warnings): (Vec<_>, Vec<_>) =
        coded_warnings.into_iter().map(|(code, it)| (code, it.text)).unzip();
    let down = down_endpoints(answers, &features.probes.lines());
    let inputs = SummaryInputs {
        servfail: view.servfail,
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
        app: view.app.cloned(),
        incidents: answers.incidents.iter().map(with_next_step).collect(),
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
        expiries: view.expiries.to_vec(),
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

/// Handles the operation `ListWeights`.
pub(crate) async fn weights(
    context: Arc<Context>,
    Params(params): Params<SettingsParams>,
) -> Result<Json<WeightsReply>> {
    let (state, read) = context.read_settings(&params).await?;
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
