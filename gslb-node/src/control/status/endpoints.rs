//! API handlers for the health of endpoints, with the vote of each probing node, and for overrides.

use super::clients::{AnswersNow, Clients};
use super::health_filter::Chosen;
use crate::context::{Context, Params, Result, now_ms};
use crate::health::Probes;
use crate::health::routes::{frozen, measured};
use axum::Json;
use gslb_api::{
    DownEndpoint, EndpointCause, EndpointHealth, HealthParams, HealthReply, HealthState,
    OverrideLine, OverrideScope, ProbeLine, ProbePhase, ReadParams, Recovery, VantageLine,
    VoteLine,
};
use gslb_model::{Endpoint, EndpointId, Pool};
use gslb_state::{
    CheckResult, EndpointState, Override, OverrideTarget, State as Agreed, Vote, Why,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// `GET /v1/health`: returns every endpoint with its state and the reason for that state.
pub(crate) async fn health(
    context: Arc<Context>,
    own_probes: Arc<Probes>,
    clients: Arc<Clients>,
    Params(ask): Params<HealthParams>,
) -> Result<Json<HealthReply>> {
    let (agreed, read) = context.read(ask.consistency).await?;
    let now = clients.answers_now(agreed).await;
    let state = &*now.state;
    let probing_node = |(node, probing_node): (&u64, &gslb_state::ProbingNode)| VantageLine {
        node: *node,
        name: state.nodes.get(node).map_or_else(|| format!("node {node}"), |r| r.name.clone()),
        live: probing_node.live,
    };
    let chosen = Chosen::new(&state.config, &ask)?;
    let frozen = frozen(state);
    let held: BTreeSet<&str> = frozen.iter().flat_map(|of| &of.held).map(String::as_str).collect();
    let own = own_probes.lines();
    let doubts = own.iter().filter_map(|of| Some((of.endpoint.as_str(), of.warning.as_ref()?)));
    let doubts: BTreeMap<&str, &String> = doubts.collect();
    let mut endpoints = Vec::new();
    for (pool, of) in state.config.endpoints().filter(|(pool, of)| chosen.holds(pool, of)) {
        let mut line = endpoint(&now, pool, of);
        if held.contains(line.id.as_str()) {
            line.why = EndpointCause::Frozen;
        }
        // If no node has voted, show the warning that explains why this node's probes have no result.
        if line.votes.is_empty() && line.reason.is_empty() {
            line.reason = doubts.get(line.id.as_str()).map_or_else(String::new, |of| (*of).clone());
        }
        let fails = now.checks.result(pool, &of.id) == CheckResult::Failing;
        if chosen.holds_state(line.state, fails) {
            endpoints.push(line);
        }
    }
    let mut probes = if ask.probes { measured(&own_probes).await } else { Vec::new() };
    if ask.is_for_some() {
        let chosen: BTreeSet<&str> = endpoints.iter().map(|line| line.id.as_str()).collect();
        probes.retain(|probe| chosen.contains(probe.endpoint.as_str()));
    }
    Ok(Json(HealthReply {
        revision: state.revision(),
        read,
        time_ms: state.time_ms,
        now_ms: now_ms(state),
        vantages: state.health.probing_nodes.iter().map(probing_node).collect(),
        endpoints,
        overrides: override_lines(state),
        probes,
        frozen,
    }))
}

/// `GET /v1/overrides`: lists the drains and forced states.
pub(crate) async fn overrides(
    context: Arc<Context>,
    Params(ask): Params<ReadParams>,
) -> Result<Json<Vec<OverrideLine>>> {
    let (state, _) = context.read(ask.consistency).await?;
    Ok(Json(override_lines(&state)))
}

fn health_state(now: &AnswersNow, pool: &Pool, endpoint: &Endpoint) -> HealthState {
    let given = now.state.endpoint_state(pool, endpoint).0;
    match (given, now.checks.result(pool, &endpoint.id)) {
        _ if now.failing.contains(&endpoint.id) => HealthState::Failing,
        (EndpointState::Up, CheckResult::Failing) => HealthState::Failing,
        (EndpointState::Up, CheckResult::NoResult) => HealthState::Unknown,
        (EndpointState::Up, _) => HealthState::Up,
        (EndpointState::Sick, _) => HealthState::Down,
        (EndpointState::Drained, _) => HealthState::Drained,
        (EndpointState::ForcedDown, _) => HealthState::ForcedDown,
    }
}

fn endpoint(now: &AnswersNow, pool: &Pool, endpoint: &Endpoint) -> EndpointHealth {
    let state = &*now.state;
    let why = state.endpoint_state(pool, endpoint).1;
    let agreed = state.health.agreed.get(&endpoint.id);
    // The state dates from the last step of a drill, or else from the time when an override was set.
    let said = state.override_for(pool, endpoint).map(|(of, _)| of.since_ms);
    let drill = state.drill_on(&pool.id, &endpoint.region).filter(|_| why == Why::Drill);
    let said = drill.and_then(|drill| drill.taken.last()).map(|step| step.at_ms).or(said);
    let votes = state.health.votes.get(&endpoint.id).into_iter().flatten();
    let vote = |(node, vote): (&u64, &Vote)| {
        let Vote { up, since_ms, reason, .. } = vote.clone();
        VoteLine { node: *node, up, since_ms, reason }
    };
    EndpointHealth {
        id: endpoint.id.to_string(),
        pool: pool.id.to_string(),
        region: endpoint.region.to_string(),
        target: endpoint.target.to_string(),
        state: health_state(now, pool, endpoint),
        why: why.into(),
        agreed_up: agreed.map(|h| h.up),
        since_ms: said.or(agreed.map(|health| health.since_ms)),
        reason: reason(state, &endpoint.id),
        votes: votes.map(vote).collect(),
    }
}

/// Returns every endpoint that fails its health checks.
///
/// `own` holds this node's probes, which show whether an endpoint is recovering.
pub(crate) fn down_endpoints(now: &AnswersNow, own: &[ProbeLine]) -> Vec<DownEndpoint> {
    let state = &*now.state;
    let mut probes: BTreeMap<&str, Vec<&ProbeLine>> = BTreeMap::new();
    for probe in own {
        probes.entry(&probe.endpoint).or_default().push(probe);
    }
    let reason = |id: &EndpointId| {
        let probes = probes.get(id.as_str()).map_or(&[][..], Vec::as_slice);
        let recovery = Recovery::from_phases(probes.iter().map(|probe| Some(&probe.phase)));
        match reason(state, id) {
            // No down vote has been committed yet, so use the reason from this node's probes.
            voted if voted.is_empty() => {
                let down = probes.iter().find(|probe| probe.phase != ProbePhase::Up);
                (down.map_or_else(String::new, |probe| probe.reason.clone()), false)
            }
            voted if probes.is_empty() => (voted, false),
            voted => (voted + recovery.map_or("", Recovery::suffix), recovery.is_some()),
        }
    };
    let mut down = Vec::new();
    for pool in state.config.pools.values() {
        let fails = |of: &&Endpoint| now.checks.result(pool, &of.id) == CheckResult::Failing;
        for of in pool.endpoints.iter().filter(fails) {
            let agreed = state.health.agreed.get(&of.id).filter(|health| !health.up);
            let votes = state.health.votes.get(&of.id).into_iter().flatten();
            // While the mass-failure brake keeps the endpoint up, use the time of the first down vote.
            let voted = votes.filter(|(_, vote)| !vote.up).map(|(_, vote)| vote.since_ms).min();
            let (reason, recovering) = reason(&of.id);
            down.push(DownEndpoint {
                id: of.id.to_string(),
                pool: pool.id.to_string(),
                region: of.region.to_string(),
                target: of.target.to_string(),
                state: health_state(now, pool, of),
                since_ms: agreed.map(|health| health.since_ms).or(voted),
                reason,
                recovering,
            });
        }
    }
    down
}

/// Returns the failure reasons from the down votes for an endpoint, and notes if the probes lack their secret headers.
fn reason(state: &Agreed, endpoint: &EndpointId) -> String {
    let mut seen = seen(state, endpoint);
    if !seen.is_empty() && !state.withheld_from(endpoint).is_empty() {
        seen.push_str(" (probed without the monitor's secret headers)");
    }
    seen
}

/// Formats the reasons of the down votes for an endpoint. Names the nodes behind each reason, unless all votes have the
/// same reason.
fn seen(state: &Agreed, endpoint: &EndpointId) -> String {
    let votes = || state.health.votes.get(endpoint).into_iter().flatten();
    let mut seen: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for (node, vote) in votes().filter(|(_, vote)| !vote.up) {
        seen.entry(&vote.reason).or_default().push(*node);
    }
    if let (1, Some((reason, nodes))) = (seen.len(), seen.first_key_value())
        && nodes.len() == votes().count()
    {
        return (*reason).to_owned();
    }
    let mut seen: Vec<(&str, Vec<u64>)> = seen.into_iter().collect();
    seen.sort_by_key(|(_, nodes)| std::cmp::Reverse(nodes.len()));
    let name =
        |id: &u64| state.nodes.get(id).map_or_else(|| format!("node {id}"), |n| n.name.clone());
    let told = seen.iter().map(|(reason, nodes)| {
        let names: Vec<String> = nodes.iter().map(name).collect();
        format!("{reason} ({})", names.join(", "))
    });
    told.collect::<Vec<_>>().join("; ")
}

pub(crate) fn override_lines(state: &Agreed) -> Vec<OverrideLine> {
    state.overrides.iter().map(|(target, of)| override_line(target, of)).collect()
}

pub(crate) fn override_line(target: &OverrideTarget, of: &Override) -> OverrideLine {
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
        kind: of.kind.into(),
        reason: of.reason.clone(),
        owner: of.owner.clone(),
        since_ms: of.since_ms,
        expires_ms: of.expires_ms,
        changed: of.changed,
    }
}
