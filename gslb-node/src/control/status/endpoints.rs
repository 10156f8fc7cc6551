//! API handlers for the health of endpoints, with the vote of each probing node, and for overrides.

use super::clients::{Clients, CurrentAnswers};
use super::health_filter::EndpointFilter;
use crate::context::reads::Encoded;
use crate::context::{Context, Params, Result, now_ms};
use crate::health::remarks::Remarks;
use crate::health::routes::{PeerMeasurements, frozen, sorted};
use crate::health::{Probes, addresses, degraded};
use axum::Json;
use gslb_api::{
    DisabledEndpoint, DownEndpoint, ElectionLine, ElectionRole, EndpointCause, EndpointHealth,
    HealthParams, HealthReply, HealthState, OverrideLine, OverrideScope, ProbeLine, ProbePhase,
    RECOVERING, ReadLabel, SettingsParams, StackedOverride, VantageLine, VoteLine,
};
use gslb_data_path::outlook::shortage::stopped_standbys;
use gslb_model::{Endpoint, EndpointId, Pool};
use gslb_state::health::CheckOutcome;
use gslb_state::{CheckResult, EndpointState, Override, OverrideTarget, State, StateSource, Vote};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Handles the operation `GetHealth`.
pub(crate) async fn health(
    context: Arc<Context>,
    own_probes: Arc<Probes>,
    clients: Arc<Clients>,
    Params(params): Params<HealthParams>,
) -> Result<Encoded<HealthReply>> {
    let (_, read) = context.read(params.consistency).await?;
    let answers = clients.current_answers().await;
    let filter = EndpointFilter::new(&answers.state, &params)?;
    let peers = if params.probes {
        PeerMeasurements::fetch(&own_probes).await
    } else {
        PeerMeasurements::default()
    };

    let build = move || {
        let probes = filter.select_probes(&answers.state, &own_probes, &peers);
        health_reply(&answers, &params, &filter, probes, read)
    };
    context.reads.reply(build).await
}

/// `probes` has the results for the endpoints that match `filter`.
fn health_reply(
    answers: &CurrentAnswers,
    params: &HealthParams,
    filter: &EndpointFilter,
    mut probes: Vec<ProbeLine>,
    read: ReadLabel,
) -> HealthReply {
    let state = &answers.state;
    let probing_node = |(node, probing_node): (&u64, &gslb_state::ProbingNode)| VantageLine {
        node: *node,
        name: state.nodes.get(node).map_or_else(|| format!("node {node}"), |r| r.name.clone()),
        live: probing_node.live,
    };
    let mut frozen = frozen(state);
    let held: BTreeSet<&str> =
        frozen.iter().flat_map(|pool| &pool.held).map(String::as_str).collect();
    let remarks = Remarks::new(&probes);
    let (mut endpoints, lineups) = (Vec::new(), degraded::Lineups::new(state));
    for (pool, declared) in
        state.config.endpoints().filter(|(pool, declared)| filter.matches(pool, declared))
    {
        let mut line = endpoint_health(answers, &remarks, pool, declared);

        line.degraded = degraded::line(state, pool, declared, &lineups);
        if held.contains(line.id.as_str()) {
            line.why = EndpointCause::Frozen;
        }
        line.reason = if line.reason.is_empty() {
            remarks.of_endpoint(state, pool, declared)
        } else {
            remarks.with_latest_cause(state, &declared.id, line.reason)
        };
        // If no node has voted, show the warning that explains why the probes have no result.
        if line.votes.is_empty() && line.reason.is_empty() {
            let warning = remarks.probes(&declared.id).iter().find_map(|it| it.warning.clone());
            line.reason = warning.unwrap_or_default();
        }
        let fails = answers.checks.result(pool, declared) == CheckResult::Failing;
        if filter.matches_state(line.state, fails) || filter.matches_state(line.condition(), fails)
        {
            endpoints.push(line);
        }
    }

    if !params.probes {
        probes.clear();
    }
    if params.has_filter() {
        let pools: BTreeSet<&str> = endpoints.iter().map(|line| line.pool.as_str()).collect();
        frozen.retain(|frozen| pools.contains(frozen.pool.as_str()));
        let selected: BTreeSet<&str> = endpoints.iter().map(|line| line.id.as_str()).collect();
        probes.retain(|probe| selected.contains(probe.endpoint.as_str()));
    }
    let splittable = state.config.pools.get(params.pool.as_str());
    let splittable = splittable.filter(|pool| !pool.expects_one() && pool.regions().len() > 1);
    HealthReply {
        revision: state.revision(),
        read,
        time_ms: state.time_ms,
        now_ms: now_ms(state),
        vantages: state.health.probing_nodes.iter().map(probing_node).collect(),
        endpoints,
        overrides: override_lines(state),
        probes: sorted(probes),
        frozen,
        pool_weights: splittable.map(|pool| state.weights_by_region(pool)),
        disabled: if params.state.is_empty() { disabled(state, filter) } else { Vec::new() },
    }
}

fn disabled(state: &State, filter: &EndpointFilter) -> Vec<DisabledEndpoint> {
    let all =
        state.config.pools.values().flat_map(|pool| pool.disabled.iter().map(move |it| (pool, it)));
    Vec::from_iter(all.filter(|(pool, it)| filter.matches(pool, it)).map(|(pool, it)| {
        DisabledEndpoint {
            id: it.id.to_string(),
            pool: pool.id.to_string(),
            region: it.region.to_string(),
            target: it.target.to_string(),
        }
    }))
}

/// Handles the operation `ListOverrides`.
pub(crate) async fn overrides(
    context: Arc<Context>,
    Params(params): Params<SettingsParams>,
) -> Result<Json<Vec<OverrideLine>>> {
    let (state, _) = context.read_settings(&params).await?;
    Ok(Json(override_lines(&state)))
}

fn health_state(answers: &CurrentAnswers, pool: &Pool, endpoint: &Endpoint) -> HealthState {
    let effective = answers.state.endpoint_state(pool, endpoint).0;
    match (effective, answers.checks.result(pool, endpoint)) {
        _ if answers.failing.contains(&endpoint.id) => HealthState::Failing,
        (EndpointState::Up, CheckResult::Failing) => HealthState::Failing,
        (EndpointState::Up, CheckResult::NoResult) => HealthState::Unknown,
        (EndpointState::Up, _) => HealthState::Up,
        (EndpointState::Sick, _) => HealthState::Down,
        (EndpointState::Drained, _) => HealthState::Drained,
        (EndpointState::ForcedDown, _) => HealthState::ForcedDown,
    }
}

fn endpoint_health(
    answers: &CurrentAnswers,
    remarks: &Remarks<'_>,
    pool: &Pool,
    endpoint: &Endpoint,
) -> EndpointHealth {
    let state = &answers.state;
    let reason = state.endpoint_state(pool, endpoint).1;
    let committed = state.health.agreed.get(&endpoint.id);
    // Find out when the endpoint's state was forced. For a drill, use the time of its last step. Otherwise use the time
    // when the override was set.
    let override_since = state.override_for(pool, endpoint).map(|(set, _)| set.since_ms);
    let drill = endpoint.regions().find_map(|region| state.drill_on(&pool.id, region));
    let drill = drill.filter(|_| reason == StateSource::Drill);
    let forced_since =
        drill.and_then(|drill| drill.taken.last()).map(|step| step.at_ms).or(override_since);
    let votes = state.health.votes.get(&endpoint.id).into_iter().flatten();
    EndpointHealth {
        id: endpoint.id.to_string(),
        pool: pool.id.to_string(),
        region: endpoint.region.to_string(),
        target: endpoint.target.to_string(),
        state: health_state(answers, pool, endpoint),
        degraded: None,
        site: endpoint.site.as_ref().map(ToString::to_string),
        why: reason.into(),
        agreed_up: committed.map(|h| h.up),
        since_ms: forced_since.or(committed.map(|health| health.since_ms)),
        reason: failure_reason(state, &endpoint.id),
        votes: votes
            .filter_map(|(node, vote)| vote_line(state, &endpoint.id, *node, vote))
            .collect(),
        addresses: addresses::lines(state, pool, endpoint),
        election: pool.expects_one().then(|| election_line(answers, remarks, pool, endpoint)),
    }
}

fn is_standby_vote(state: &State, id: &EndpointId, vote: &Vote) -> bool {
    vote.up && state.outcome_if_up(id, vote.degraded) == CheckOutcome::Standby
}

/// Returns a node's vote on an endpoint, or `None` if the node abstains. A standby is not degraded.
fn vote_line(state: &State, id: &EndpointId, node: u64, vote: &Vote) -> Option<VoteLine> {
    let mut line = addresses::vote_line((&node, vote))?;
    if is_standby_vote(state, id, vote) {
        line.degraded = None;
    }
    Some(line)
}

fn election_line(
    answers: &CurrentAnswers,
    remarks: &Remarks<'_>,
    pool: &Pool,
    endpoint: &Endpoint,
) -> ElectionLine {
    let state = &answers.state;
    let mut standby_votes: BTreeMap<u64, &Vote> = BTreeMap::new();
    for (node, vote) in state.health.votes.get(&endpoint.id).into_iter().flatten() {
        if is_standby_vote(state, &endpoint.id, vote) {
            standby_votes.insert(*node, vote);
        }
    }

    // A vote keeps the first reply, but a standby can change from HTTP 429 to 503 without a new vote.
    let mut replies = BTreeSet::new();
    for probe in remarks.probes(&endpoint.id) {
        if probe.phase == ProbePhase::Down && standby_votes.contains_key(&probe.node) {
            replies.insert(probe.reason.as_str());
        }
    }
    if replies.is_empty() {
        replies.extend(standby_votes.values().map(|vote| vote.reason.as_str()));
    }

    ElectionLine {
        role: election_role(answers, pool, endpoint),
        reply: Vec::from_iter(replies).join("; "),
        standby_votes: standby_votes.keys().copied().collect(),
    }
}

fn election_role(
    answers: &CurrentAnswers,
    pool: &Pool,
    endpoint: &Endpoint,
) -> Option<ElectionRole> {
    let state = &answers.state;
    let passes = state.election(endpoint).passes();
    if state.leader(pool).is_some_and(|leader| leader.id == endpoint.id) {
        Some(if passes { ElectionRole::Leader } else { ElectionRole::LastLeader })
    } else if passes {
        Some(ElectionRole::Contender)
    } else if answers.checks.result(pool, endpoint) == CheckResult::Passing {
        Some(ElectionRole::Standby)
    } else {
        None
    }
}

/// Returns every endpoint that fails its health checks.
///
/// `own` holds this node's probes, which show whether an endpoint is recovering.
pub(crate) fn down_endpoints(answers: &CurrentAnswers, own: &[ProbeLine]) -> Vec<DownEndpoint> {
    let state = &answers.state;
    let remarks = Remarks::new(own);
    let reason = |id: &EndpointId| {
        let probes = remarks.probes(id);
        let is_recovering = probes.iter().all(|probe| probe.phase == ProbePhase::Rising);
        match failure_reason(state, id) {
            // No down vote has been committed yet, so use the reason from this node's probes.
            voted if voted.is_empty() => {
                let down = probes.iter().find(|probe| probe.phase != ProbePhase::Up);
                (down.map_or_else(String::new, |probe| probe.reason.clone()), false)
            }
            voted if probes.is_empty() => (voted, false),
            voted => {
                let voted = remarks.with_latest_cause(state, id, voted);
                (voted + if is_recovering { RECOVERING } else { "" }, is_recovering)
            }
        }
    };
    let (mut down, standbys) = (Vec::new(), stopped_standbys(state));
    // Omit idle standby pools, because released clients warn about every endpoint in this list. A note reports them.
    for pool in state.config.pools.values().filter(|pool| !standbys.contains(&pool.id)) {
        let fails =
            |endpoint: &&Endpoint| answers.checks.result(pool, endpoint) == CheckResult::Failing;
        for endpoint in pool.endpoints.iter().filter(fails) {
            let committed = state.health.agreed.get(&endpoint.id).filter(|health| !health.up);
            let votes = state.health.votes.get(&endpoint.id).into_iter().flatten();
            // While the mass-failure brake keeps the endpoint up, use the time of the first down vote.
            let voted = votes.filter(|(_, vote)| !vote.up).map(|(_, vote)| vote.since_ms).min();
            let deleted =
                state.has_deleted_host(pool, endpoint).then_some(StateSource::DeletedHost);
            let (reason, recovering) = match state.nested_failure(pool, endpoint).or(deleted) {
                Some(source) => (source.to_string(), false),
                None => reason(&endpoint.id),
            };
            down.push(DownEndpoint {
                id: endpoint.id.to_string(),
                pool: pool.id.to_string(),
                region: endpoint.region.to_string(),
                target: endpoint.target.to_string(),
                state: health_state(answers, pool, endpoint),
                since_ms: committed.map(|health| health.since_ms).or(voted),
                reason,
                recovering,
            });
        }
    }
    down
}

/// Returns the failure reasons from the down votes for an endpoint, and notes if the probes lack their secret headers.
fn failure_reason(state: &State, endpoint: &EndpointId) -> String {
    let mut text = vote_reasons(state, endpoint);
    if !text.is_empty() && !state.withheld_from(endpoint).is_empty() {
        text.push_str(" (probed without the monitor's secret headers)");
    }
    text
}

/// Formats the reasons of the down votes for an endpoint. Names the nodes behind each reason, unless all votes have the
/// same reason.
fn vote_reasons(state: &State, endpoint: &EndpointId) -> String {
    let votes = || state.health.votes.get(endpoint).into_iter().flatten();
    let mut by_reason: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for (node, vote) in votes().filter(|(_, vote)| !vote.up) {
        by_reason.entry(&vote.reason).or_default().push(*node);
    }
    if let (1, Some((reason, nodes))) = (by_reason.len(), by_reason.first_key_value())
        && nodes.len() == votes().count()
    {
        return (*reason).to_owned();
    }
    let mut by_reason: Vec<(&str, Vec<u64>)> = by_reason.into_iter().collect();
    by_reason.sort_by_key(|(_, nodes)| std::cmp::Reverse(nodes.len()));
    let name =
        |id: &u64| state.nodes.get(id).map_or_else(|| format!("node {id}"), |n| n.name.clone());
    let parts = by_reason.iter().map(|(reason, nodes)| {
        let names: Vec<String> = nodes.iter().map(name).collect();
        format!("{reason} ({})", names.join(", "))
    });
    parts.collect::<Vec<_>>().join("; ")
}

pub(crate) fn override_lines(state: &State) -> Vec<OverrideLine> {
    state.overrides.iter().map(|(target, set)| override_line(target, set)).collect()
}

pub(crate) fn override_line(target: &OverrideTarget, set: &Override) -> OverrideLine {
    let (scope, id, pool) = match target {
        OverrideTarget::Region(id) => (OverrideScope::Region, id.to_string(), None),
        OverrideTarget::Endpoint(id) => (OverrideScope::Endpoint, id.to_string(), None),
        OverrideTarget::Pool(pool, region) => {
            (OverrideScope::Pool, region.to_string(), Some(pool.to_string()))
        }
    };
    OverrideLine {
        scope,
        target: id,
        pool,
        kind: set.kind.into(),
        reason: set.reason.clone(),
        owner: set.owner.clone(),
        since_ms: set.since_ms,
        expires_ms: set.expires_ms,
        changed: set.changed,
        stacked: set.stacked.iter().map(StackedOverride::from).collect(),
    }
}
