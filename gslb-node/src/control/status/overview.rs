//! API handlers for the cluster status and the runtime weights.

use super::clients::{Clients, CurrentAnswers, with_servfail};
use super::endpoints::{down_endpoints, override_lines};
use super::entity_tag::{entity_tag, is_listed};
use super::own_report::feed_line;
use super::progress::Positions;
use super::regions::{add_probe_times, regions, runtime_weight_line};
use super::summary::SummaryInputs;
use crate::capacity::balancers::{ProbeResult, by_region};
use crate::certificates::expiries::certificate_reports;
use crate::context::consistency::has_lost_quorum;
use crate::context::finding::Quorum;
use crate::context::reads::Tagged;
use crate::context::reports::{Reports, known_nodes, refresh_reports, serving_nodes};
use crate::context::text::format_span;
use crate::context::{Context, Params, Result, now_ms};
use crate::control::warnings::ClusterView;
use crate::control::warnings::suspects::Suspects;
use crate::dns::cluster_servfail::ClusterServfail;
use crate::features::Features;
use crate::health::remarks::Remarks;
use crate::health::routes::PeerMeasurements;
use crate::hosts::peers::collect_lookups;
use crate::incidents::grouping::Incident;
use crate::members::quorum::critical_sites;
use crate::outcomes::Evidence;
use crate::outcomes::advice::Advisor;
use crate::zones::primary::failed_copies::FailedCopies;
use crate::{drills, emergency, hosts, latency, members};
use axum::Json;
use axum::http::HeaderMap;
use axum::http::header::IF_NONE_MATCH;
use gslb_api::{
    ClientsNow, ClientsState, Expiry, FindingSeverity, IncidentLine, NodeStatus, OldMeaning,
    OverrideScope, ProbeLine, ReadLabel, RollbackLine, SettingsParams, ShiftLine, SplitLine,
    StatusFinding, StatusParams, StatusReply, StayingNames, WarningCode, WeightLine, WeightsReply,
};
use gslb_consensus::raft::RaftStatus;
use gslb_identity::crypto::unique_number;
use gslb_model::AppId;
use gslb_state::{Revision, State};
use parking_lot::Mutex;
use std::borrow::Cow;
use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, OnceLock};

/// The inputs of a status that come from Raft, from the nodes and from their probes.
pub(crate) struct Collected {
    /// The revision of the replicated state when the nodes were polled.
    pub(crate) revision: Revision,
    pub(crate) raft: RaftStatus,
    /// The time on the voters' clocks.
    pub(crate) voters_ms: u64,
    pub(crate) members: Vec<NodeStatus>,
    pub(crate) observers: Vec<NodeStatus>,
    /// The answers of all apps.
    pub(crate) answers: Arc<CurrentAnswers>,
    pub(crate) expiries: Vec<Expiry>,
    pub(crate) lookups: hosts::Reports,
    pub(crate) own_probes: Vec<ProbeLine>,
    /// The results of the other nodes, if those of this node do not cover all endpoints.
    pub(crate) peer_probes: Vec<ProbeLine>,
    pub(crate) balancer_probes: Arc<Vec<ProbeResult>>,
}

/// The inputs of the status and the replies that have been built from them, shared by all readers.
pub(super) struct Overview {
    /// Distinguishes this overview from others with the same content.
    id: String,
    collected: Collected,
    /// The nodes that did not serve the whole state yet.
    behind: Positions,
    /// The status of the cluster, and of each app.
    replies: Mutex<BTreeMap<Option<AppId>, Arc<OnceLock<SharedReply>>>>,
}

struct SharedReply {
    reply: StatusReply,
    tag: String,
}

/// The inputs of an overview other than the state and the measurements.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct OverviewKey {
    leader: Option<u64>,
    has_lost_quorum: bool,
    silent_members: Vec<u64>,
    /// The IDs of the open incidents. Failing requests open one without any change of the state.
    incidents: Vec<String>,
}

impl OverviewKey {
    fn new(features: &Features, state: &State) -> Self {
        let Context { cluster, heartbeats, .. } = &*features.context;
        let raft = cluster.status();
        Self {
            leader: raft.leader,
            has_lost_quorum: has_lost_quorum(&raft),
            silent_members: state
                .nodes
                .keys()
                .copied()
                .filter(|id| heartbeats.is_silent(*id))
                .collect(),
            incidents: features
                .incidents
                .sightings
                .borrow()
                .open()
                .iter()
                .map(Incident::id)
                .collect(),
        }
    }
}

/// Handles the operation `GetStatus`.
pub(crate) async fn status(
    features: Arc<Features>,
    reports: Arc<Reports>,
    clients: Arc<Clients>,
    headers: HeaderMap,
    Params(params): Params<StatusParams>,
) -> Result<Tagged<StatusReply>> {
    let context = Arc::clone(&features.context);
    let (state, read) = context.read(params.consistency).await?;
    if let Some(app) = &params.app {
        state.check_app(app)?;
    }

    let key = OverviewKey::new(&features, &state);
    let served = || context.cluster.served_state();
    let collect =
        |_| Overview::collect(Arc::clone(&features), Arc::clone(&reports), Arc::clone(&clients));
    let is_outdated = |overview: Arc<Overview>| overview.is_outdated(&clients, &reports);
    let view = clients.overviews.get_checked(key, served, collect, is_outdated).await?;

    let slot = Arc::clone(view.value.replies.lock().entry(params.app.clone()).or_default());
    if slot.get().is_none() {
        let slot = Arc::clone(&slot);
        let overview = Arc::clone(&view.value);
        let fill = move || {
            slot.get_or_init(|| {
                let reply =
                    describe(&features, &clients, &overview.collected, params.app.as_ref(), read);
                SharedReply { tag: entity_tag(&reply), reply }
            });
        };
        context.reads.compute(fill).await?;
    }

    // The slot has been filled, so `wait` does not block.
    let tag = slot.wait().tag.clone();
    let measurement = view.value.id.clone();
    if headers.get_all(IF_NONE_MATCH).iter().any(|known| is_listed(&tag, known)) {
        return Ok(Tagged { tag, measurement, reply: None });
    }

    let build = move || {
        let shared = slot.wait().reply.clone();
        let mut reply = StatusReply { read: view.label(read), now_ms: now_ms(&state), ..shared };
        reply.judge();
        reply
    };
    Ok(Tagged { tag, measurement, reply: Some(context.reads.reply(build).await?) })
}

impl Overview {
    async fn collect(
        features: Arc<Features>,
        reports: Arc<Reports>,
        clients: Arc<Clients>,
    ) -> Result<Self> {
        let context = &features.context;
        let (revision, lookups, peer_probes) = tokio::join!(
            refresh_reports(context),
            collect_lookups(context, &features.host_names),
            PeerMeasurements::fetch_if_needed(&features.probes),
        );
        let raft = context.cluster.status();
        let state = context.cluster.served_state();
        let (members, observers) = known_nodes(&reports, &state, &raft).await;
        let balancer_probes = features.capacity.balancer_probes(&state).await;

        let probes = Arc::clone(&features.probes);
        let read_probes = move || (probes.lines(), peer_probes.decode());
        let (own_probes, peer_probes) = context.reads.compute(read_probes).await?;
        let certificates = certificate_reports(&members).chain(certificate_reports(&observers));
        let expiries = features.expiries.list(certificates);

        let behind = Positions::behind(revision, &members, &observers);
        let collected = Collected {
            revision,
            raft,
            voters_ms: context.cluster.voters_ms(),
            members,
            observers,
            answers: clients.current_answers().await,
            expiries,
            lookups,
            own_probes,
            peer_probes,
            balancer_probes,
        };
        let id = format!("{:x}", unique_number());
        Ok(Self { id, collected, behind, replies: Mutex::default() })
    }

    async fn is_outdated(
        self: Arc<Self>,
        clients: &Clients,
        reports: &Arc<Reports>,
    ) -> Result<bool> {
        clients.progress.is_past(&self.behind, reports).await
    }
}

/// The answers that a status describes, with their problems: those of the cluster, or those of one app.
struct Scope<'c> {
    answers: Arc<CurrentAnswers>,
    suspects: Suspects,
    servfail: ClusterServfail,
    own_probes: Cow<'c, [ProbeLine]>,
    peer_probes: Cow<'c, [ProbeLine]>,
    now_ms: u64,
}

impl<'c> Scope<'c> {
    fn of_cluster(clients: &Clients, collected: &'c Collected, nodes: &[NodeStatus]) -> Self {
        let answers = Arc::clone(&collected.answers);
        let now_ms = now_ms(&answers.state);
        Self {
            suspects: Suspects::new(&mut clients.recent_changes.lock(), &answers, now_ms),
            servfail: ClusterServfail::new(nodes),
            own_probes: Cow::Borrowed(&collected.own_probes),
            peer_probes: Cow::Borrowed(&collected.peer_probes),
            answers,
            now_ms,
        }
    }

    fn limit_to(&mut self, app: &AppId) {
        self.answers = Arc::new(self.answers.of_app(app));
        let state = &self.answers.state;
        self.suspects.retain_pools_of(state);
        self.servfail.retain_names_of(state);

        let endpoints: HashSet<&str> =
            state.config.endpoints().map(|(_, endpoint)| endpoint.id.as_str()).collect();
        for probes in [&mut self.own_probes, &mut self.peer_probes] {
            let own = probes.iter().filter(|probe| endpoints.contains(probe.endpoint.as_str()));
            *probes = own.cloned().collect();
        }
    }
}

/// Builds the status of the cluster, or of one app, without contacting another node. This is slow in a large cluster.
pub(crate) fn describe(
    features: &Features,
    clients: &Clients,
    collected: &Collected,
    app: Option<&AppId>,
    read: ReadLabel,
) -> StatusReply {
    let Collected { members, observers, balancer_probes, .. } = collected;
    let nodes = &[members.as_slice(), observers].concat();
    let mut scope = Scope::of_cluster(clients, collected, nodes);
    if let Some(app) = app {
        scope.limit_to(app);
    }

    let Scope { answers, own_probes, peer_probes, now_ms, .. } = &scope;
    let state = &answers.state;
    let now_ms = *now_ms;
    let failed_copies = FailedCopies::find(&features.zones, state, &answers.checks);
    let mut regions = regions(answers, nodes, &by_region(state, balancer_probes));
    add_probe_times(&mut regions, state, own_probes);

    let evidence = Evidence { state, checks: &answers.checks, requests: &answers.requests, now_ms };
    let view = ClusterView {
        state,
        app,
        revision: collected.revision,
        now_ms,
        voters_ms: collected.voters_ms,
        expiries: &collected.expiries,
        regions: &regions,
        members,
        observers,
        nodes,
        serving: &serving_nodes(nodes),
        stays: &answers.facts().stays,
        failing: &answers.failing,
        shortages: &answers.facts().shortages,
        requests: &answers.requests,
        kept: &answers.kept,
        emergency: &emergency::lines::noteworthy(&features.context),
        suspects: &scope.suspects,
        failed_copies: &failed_copies,
        servfail: &scope.servfail,
        lookups: &collected.lookups,
        balancer_probes,
        advisor: &Advisor::new(evidence, balancer_probes),
        remarks: &Remarks::new(own_probes.iter().chain(peer_probes.iter())),
    };

    let mut reply = status_reply(features, &view, answers, own_probes, &collected.raft, read);
    if app.is_some() {
        reply = without_other_apps(reply, state);
    }
    reply.judge();
    reply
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
    own_probes: &[ProbeLine],
    raft: &RaftStatus,
    read: ReadLabel,
) -> StatusReply {
    let &ClusterView { state, now_ms, regions, nodes, .. } = view;
    let is_stale = members::is_stale(&features.context, raft);
    // The cluster that has removed this node still has its quorum.
    let lacks_quorum = is_stale && !features.context.was_removed();
    let quorum = if lacks_quorum { Quorum::Lost } else { Quorum::Present };

    let findings = view.findings(features, raft);
    let rendered = view.render(&findings, &answers.incidents, quorum);
    let (codes, warnings) = warnings_with_codes(&rendered);
    let down = down_endpoints(answers, own_probes);
    let inputs = SummaryInputs {
        servfail: view.servfail,
        answers,
        now_ms,
        regions,
        down: &down,
        nodes: view.serving,
        findings: &findings,
        suspects: view.suspects,
        stale_reason: stale_reason(features, raft),
        lost_quorum: is_stale.then_some((raft, features.context.when_stale)),
    };

    let summary = inputs.summary();
    StatusReply {
        summary: emergency::warnings::lead_summary(view.emergency, summary.text),
        leading_finding: summary.finding.map(|finding| finding.render(quorum).id),
        verdict: None,
        app: view.app.cloned(),
        incidents: incident_lines(&answers.incidents, view.advisor, view.stays, !is_stale),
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
        generation: state.stored().generation,
        nodes: nodes.to_vec(),
        critical_sites: critical_sites(state, raft),
        regions: regions.to_vec(),
        down,
        overrides: override_lines(state),
        splits: active_splits(state),
        emergency: view.emergency.to_vec(),
        rollback: RollbackLine::from_state(state, None),
        app_rollbacks: app_rollbacks(state),
        drills: drills::reports::running(state),
        latency: (!state.latency.measured.is_empty())
            .then(|| latency::routes::summarize(&state.latency.measured)),
        stays: view.stays.to_vec(),
        expiries: view.expiries.to_vec(),
        old_meaning: OldMeaning::new(&state.old_settings(), &state.config),
        warnings,
        codes,
        findings: rendered,
    }
}

/// Returns the split that is in effect in each pool. The state of an app also has the splits of other pools.
fn active_splits(state: &State) -> Vec<SplitLine> {
    let pools = state.splits.keys().filter(|pool| state.config.pools.contains_key(*pool));
    pools.filter_map(|pool| Some(SplitLine::new(pool, state.split_of(pool)?))).collect()
}

/// Returns the codes and texts of the warnings. Notes are left out, because every released client exits with 1 for any
/// warning.
fn warnings_with_codes(findings: &[StatusFinding]) -> (Vec<WarningCode>, Vec<String>) {
    let warnings = findings.iter().filter(|finding| finding.severity != FindingSeverity::Note);
    warnings.map(|warning| (warning.code.clone(), warning.text.clone())).unzip()
}

/// Describes the incidents, each with its next step.
pub(super) fn incident_lines(
    incidents: &[Incident],
    advisor: &Advisor<'_>,
    stays: &[StayingNames],
    has_quorum: bool,
) -> Vec<IncidentLine> {
    let line = |incident: &Incident| IncidentLine {
        next_step: Some(incident.next_step(advisor, stays, has_quorum)),
        ..incident.line()
    };
    incidents.iter().map(line).collect()
}

fn app_rollbacks(state: &State) -> Vec<RollbackLine> {
    let apps = state.pending_rollbacks().filter_map(|(owner, _)| owner);
    apps.filter_map(|app| RollbackLine::from_state(state, Some(app))).collect()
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
    let splits = state
        .splits
        .iter()
        .flat_map(|(pool, all)| all.iter().rev().map(|split| SplitLine::new(pool, split)));
    let splits = splits.collect();

    let (revision, shifts) = (state.revision(), shifts.collect());
    Ok(Json(WeightsReply { revision, read, now_ms: now_ms(&state), weights, shifts, splits }))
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

    // Only an observer has a feed.
    feed_line(features).filter(|feed| feed.upstream.is_none())?;
    let since = raft.quorum_age_ms.map(|ms| format!(" for {}", format_span(ms / 1_000)));
    Some(format!(
        "This observer has had no contact with the cluster{}: it answers from revision {}, and \
         cannot know what changed since.",
        since.unwrap_or_default(),
        features.context.served()
    ))
}
