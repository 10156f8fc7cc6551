//! Turns the differences between successive states into records. Only the pools that changed are examined.

use super::flapping::Subject;
use super::reasons::{describe_causes, describe_harm, describe_returns, describe_turns};
use super::record::{Fact, Failover, Record, Scope};
use crate::context::text::node_name;
use crate::incidents::failures::error_of;
use crate::incidents::grouping::{Failure, Incident, group, is_among};
use crate::incidents::leaders::unclear_pools;
use crate::incidents::relapses::Recoveries;
use crate::incidents::tracking::{Announcement, Basis, KnownIds, Phase, follow, identify};
use crate::outcomes::Evidence;
use crate::outcomes::balancers::BalancerRates;
use crate::outcomes::conditions::taken_out_since;
use crate::outcomes::conditions::{Condition, Conditions, is_failing, pools_of};
use crate::outcomes::destinations::Destinations;
use crate::outcomes::requests::Requests;
use gslb_api::AnswerState;
use gslb_data_path::compile::{Cause, Group, Reason, changed_pools};
use gslb_model::moment::format_timestamps;
use gslb_model::{DnsName, Endpoint, EndpointId, Pool, PoolId, differing};
use gslb_state::traffic::Cause as Reduction;
use gslb_state::webhooks::OpenIncident;
use gslb_state::{AuditEntry, Checks, ServedState, State, SwitchCause};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::Arc;

/// Minimum time between the records of an open incident, in ms.
const UPDATE_INTERVAL_MS: u64 = 10_000;
/// The interval at which incidents that depend on requests or on time are computed again, in ms.
const REFRESH_INTERVAL_MS: u64 = 5_000;

/// Returns the time at which this node's probes of each failing endpoint began to fail, in ms since 1970.
pub(crate) type FirstFailures<'f> = &'f dyn Fn() -> BTreeMap<EndpointId, u64>;

#[derive(Default)]
pub(crate) struct Recorder {
    /// The state that was examined last.
    last: Option<Arc<State>>,
    conditions: Conditions,
    failing: BTreeSet<EndpointId>,
    /// The pools that had no leader, or several, at the last examination.
    unclear_pools: BTreeSet<PoolId>,
    /// The measurement that the next examination uses.
    pub(crate) balancer_rates: Arc<BalancerRates>,
    destinations: Destinations,
    pub(crate) requests: Arc<Requests>,
    pub(crate) incidents: Arc<[Incident]>,
    /// The time at which `incidents` was computed.
    grouped_ms: u64,
    recoveries: Recoveries,
    /// The incidents and recoveries at the loss of the quorum. This node's own probes must leave no trace in them.
    before_isolation: (Arc<[Incident]>, Recoveries),
    /// The time of the first state.
    pub(crate) watched_since_ms: u64,
    open: Vec<OpenIncident>,
    /// The first cause of each open incident, and all pools that it has affected.
    affected: BTreeMap<String, (Subject, Scope)>,
    /// The new facts, each with the subject for which flapping is summarised.
    facts: Vec<(Option<Subject>, Fact)>,
}

/// The pools and names that must be examined again.
#[derive(Default)]
struct Changed {
    pools: BTreeSet<PoolId>,
    names: BTreeSet<DnsName>,
}

impl Changed {
    /// Adds what differs between two states. Without a `last` state, that is every pool.
    fn add_differences(&mut self, last: Option<&State>, state: &State) {
        match last.and_then(|last| changed_pools(last, state)) {
            Some(pools) => self.pools.extend(pools),
            None => self.pools.extend(state.config.pools.keys().cloned()),
        }
        // The mass-failure brake hides failures from the committed health.
        self.pools.extend(state.brakes.pools.keys().cloned());

        let Some(last) = last else { return };
        self.pools.extend(last.brakes.pools.keys().cloned());
        let declarations = differing(&last.config.names, &state.config.names);
        let owners = differing(&last.apps.owners.names, &state.apps.owners.names);
        self.names.extend(declarations.into_iter().chain(owners).cloned());
    }
}

/// An endpoint that has failed or recovered.
pub(super) struct Turn<'s> {
    pub(super) endpoint: &'s Endpoint,
    pub(super) is_failing: bool,
    pub(super) is_drained: bool,
}

impl Recorder {
    /// Examines a state, and returns the records of what has changed. The first state yields only its incidents.
    pub(crate) fn examine(
        &mut self,
        state: &ServedState,
        now_ms: u64,
        first_failures: FirstFailures<'_>,
    ) -> Vec<(Option<Subject>, Record)> {
        let last = self.last.replace(Arc::clone(state));
        let mut changed = Changed::default();
        if last.is_none() {
            self.conditions.clear();
            self.watched_since_ms = now_ms;
        }
        if last.as_ref().is_none_or(|last| !Arc::ptr_eq(last, state)) {
            changed.add_differences(last.as_deref(), state);
            let splits = last.iter().flat_map(|last| splits(last, state));
            self.facts.extend(splits.map(|fact| (None, fact)));
            self.destinations.forget(state, &changed.pools, &changed.names);
        }
        self.add_changes_by_time(state, now_ms, &mut changed);

        let is_outdated = now_ms >= self.grouped_ms + REFRESH_INTERVAL_MS
            && self.incidents.iter().any(|incident| Basis::of(incident) != Basis::State);
        if is_outdated || !changed.pools.is_empty() || !changed.names.is_empty() {
            let requests = Arc::clone(&self.requests);
            let checks = Checks::from_state(state);
            let evidence = Evidence { state, checks: &checks, requests: &requests, now_ms };
            self.compare(last.as_deref(), evidence, changed, first_failures);
            let mut incidents = self.incidents_in(evidence, last.is_none());
            self.recoveries.mark_relapses(evidence, &self.incidents, &mut incidents);
            self.incidents = incidents.into();
            self.grouped_ms = now_ms;
        }
        if last.is_none() {
            self.facts.clear();
        }

        self.note_incidents(now_ms, last.is_none());
        let record = |fact| Record { at_ms: now_ms, fact, alone: false, flapping: None };
        self.facts.drain(..).map(|(subject, fact)| (subject, record(fact))).collect()
    }

    pub(crate) fn lose_quorum(&mut self) {
        self.before_isolation = (Arc::clone(&self.incidents), self.recoveries.clone());
    }

    /// Makes the next state count as the first. Open incidents stay open.
    pub(crate) fn regain_quorum(&mut self) {
        self.last = None;
        (self.incidents, self.recoveries) = std::mem::take(&mut self.before_isolation);
    }

    pub(crate) fn baseline(&self, at_ms: u64) -> Record {
        Record {
            at_ms,
            fact: Fact::Baseline(self.conditions.clone()),
            alone: false,
            flapping: None,
        }
    }

    /// Adds the pools and names that have changed although the state has not, because requests have begun or ceased
    /// to fail, or the detection time of an election has ended.
    fn add_changes_by_time(&mut self, state: &ServedState, now_ms: u64, changed: &mut Changed) {
        let unclear: BTreeSet<PoolId> = unclear_pools(state, now_ms).cloned().collect();
        let mut pools = &unclear ^ &self.unclear_pools;
        if !pools.is_empty() {
            state.add_outer_pools(&mut pools);
        }
        self.unclear_pools = unclear;
        changed.pools.extend(pools);

        let rates = &self.balancer_rates;
        let requests = self.requests.next(state, rates, &mut self.destinations, now_ms);
        changed.names.extend(requests.differently_harmed(&self.requests).into_iter().cloned());
        if requests != *self.requests {
            self.requests = Arc::new(requests);
        }
    }

    /// Notes the facts about the `changed` pools and names, and updates the conditions of the names.
    fn compare(
        &mut self,
        last: Option<&State>,
        evidence: Evidence<'_>,
        changed: Changed,
        first_failures: FirstFailures<'_>,
    ) {
        let Evidence { state, checks, now_ms, .. } = evidence;
        let config = &*state.config;
        let pools = changed.pools;
        let mut names: BTreeSet<&DnsName> = changed.names.iter().collect();
        let changes = last.map(|last| self.note_changes(last, state, &pools)).unwrap_or_default();
        last.into_iter().for_each(|last| self.note_leaders(last, state, &pools));
        let turns = self.note_endpoints(state, checks, &pools);
        let users = config
            .names
            .values()
            .filter(|name| pools_of(config, name).any(|id| pools.contains(id)));
        names.extend(users.map(|name| &name.name));
        let mut new = evidence.conditions(names.iter().copied());
        let first_failures = LazyCell::new(first_failures);
        for &name in &names {
            let (before, condition) = (self.conditions.get(name), new.get(name));
            let Some(either) = condition.or(before).filter(|_| before != condition) else {
                continue;
            };
            let nested = either.nested.iter().filter_map(|inner| new.get_key_value(inner));
            let reached = Vec::from_iter(nested.chain([(name, either)]));
            let pools = BTreeSet::from_iter(reached.iter().flat_map(|(_, it)| &it.pools));
            let turns = Vec::from_iter(pools.iter().filter_map(|id| turns.get(id)).flatten());
            let changes = changes
                .iter()
                .filter(|(_, scope)| reached.iter().any(|(name, it)| scope.includes(name, it)));
            let is_planned = turns.is_empty() && changes.clone().next().is_some();
            let is_drained = !turns.is_empty() && turns.iter().all(|turn| turn.is_drained);
            let moves = reached
                .iter()
                .map(|&(name, now)| causes_of_move(state, name, self.conditions.get(name), now));
            let causes = BTreeSet::from_iter(moves.flatten());
            let returns = last.into_iter().flat_map(|last| describe_returns(last, state, &pools));
            let why = changes.map(|(text, _)| text.clone()).chain(describe_turns(&turns, &causes));
            let why = why.chain(describe_causes(&causes, is_planned));
            let why =
                why.chain(describe_harm(before, condition, evidence.requests.names.get(name)));
            let why = Vec::from_iter(why.chain(returns.filter(|_| !is_planned))).join("; ");
            let may_fail_over = !is_planned && either.state.is_healthy();
            let failover =
                may_fail_over.then(|| failover(&causes, &first_failures, now_ms)).flatten();
            let fact =
                Fact::Name { name: name.clone(), condition: condition.cloned(), why, failover };
            let subject = Subject::Name(name.clone()).drained_if(is_drained);
            self.facts.push(((!is_planned).then_some(subject), fact));
        }
        for name in names {
            match new.remove(name) {
                Some(condition) => self.conditions.insert(name.clone(), condition),
                None => self.conditions.remove(name),
            };
        }
    }

    fn incidents_in(&self, evidence: Evidence<'_>, is_first: bool) -> Vec<Incident> {
        let state = evidence.state;
        // After a restart, only the outboxes of the webhooks have the open incidents. Failing requests show later.
        let announced = state.outboxes.values().flat_map(|outbox| &outbox.open);
        let announced = announced.filter(|open| is_first || Basis::announced(open) != Basis::State);
        let (ids, was_seen) =
            (known_ids(self.open.iter().chain(announced)), is_among(&self.incidents));
        let is_known = |it: &Failure| {
            was_seen(it) || (is_first && ids.iter().any(|(cause, _)| it.is_of(cause)))
        };
        identify(group(evidence, &self.conditions, &is_known, &self.incidents), ids)
    }

    /// Notes the endpoints of `pools` that have failed or recovered, and returns them by pool.
    fn note_endpoints<'s>(
        &mut self,
        state: &'s State,
        checks: &Checks,
        pools: &BTreeSet<PoolId>,
    ) -> BTreeMap<&'s PoolId, Vec<Turn<'s>>> {
        self.failing.retain(|id| state.config.endpoint(id).is_some());
        let mut turns: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for pool in pools.iter().filter_map(|id| state.config.pools.get(id)) {
            for endpoint in &pool.endpoints {
                let (id, is_failing) = (&endpoint.id, is_failing(state, checks, pool, endpoint));
                let has_turned = if is_failing {
                    self.failing.insert(id.clone())
                } else {
                    self.failing.remove(id)
                };
                if has_turned {
                    let app = state.apps.owner_of_pool(&pool.id).cloned();
                    let error = if is_failing { error_of(state, endpoint) } else { String::new() };
                    let fact = Fact::Endpoint {
                        id: id.clone(),
                        pool: pool.id.clone(),
                        app,
                        is_failing,
                        error,
                    };
                    let is_drained = taken_out_since(state, pool, endpoint).is_some();
                    self.facts
                        .push((Some(Subject::Endpoint(id.clone()).drained_if(is_drained)), fact));
                    turns.entry(&pool.id).or_default().push(Turn {
                        endpoint,
                        is_failing,
                        is_drained,
                    });
                }
            }
        }
        turns
    }

    /// Notes the new leaders of the pools with `expect = "one"`.
    fn note_leaders(&mut self, last: &State, state: &State, pools: &BTreeSet<PoolId>) {
        for pool in
            pools.iter().filter_map(|id| state.config.pools.get(id)).filter(|it| it.expects_one())
        {
            let [old, new] = [last, state].map(|it| it.leader(pool).map(|it| &it.id));
            if let Some(new) = new.filter(|_| old != new) {
                let instead = old.map(|old| format!(" instead of {old}")).unwrap_or_default();
                let text = format!("{new} is the leader of pool {}{instead}", pool.id);
                let scope = Scope { pools: [pool.id.clone()].into(), ..Scope::default() };
                let fact = Fact::Change { text, reason: String::new(), scope, is_new_leader: true };
                self.facts.push((None, fact));
            }
        }
    }

    /// Notes the new drills and audit records that touch a name, and returns the texts and scopes of the audit records.
    fn note_changes(
        &mut self,
        last: &State,
        state: &State,
        pools: &BTreeSet<PoolId>,
    ) -> Vec<(String, Scope)> {
        let ended = state.drills.ended.iter().map(AsRef::as_ref);
        for drill in
            ended.chain(state.drills.running.values()).filter(|it| it.id > last.drills.last_id)
        {
            let drilled = drill.pools(&state.config);
            let scope =
                Scope { pools: drilled.map(|pool| pool.id.clone()).collect(), ..Scope::default() };
            let text = format!("{}: drill {} takes out {}", drill.owner, drill.id, drill.region);
            self.facts.push((None, Fact::Drill { text, reason: drill.reason.clone(), scope }));
        }
        let newest = last.audit.entries.back().map(|entry| entry.sort_key());
        let entries =
            state.audit.entries.iter().rev().take_while(|it| Some(it.sort_key()) > newest);
        let mut entries = Vec::from_iter(entries.map(AsRef::as_ref));
        entries.reverse();
        let touched =
            if entries.is_empty() { Scope::default() } else { touched(last, state, pools) };
        let mut changes = Vec::new();
        for entry in entries {
            let (text, scope) =
                (describe_change(entry), within_app(&touched, entry, [last, state]));
            if !scope.is_empty() {
                changes.push((text.clone(), scope.clone()));
                self.facts.push((None, Fact::change(text, entry.reason.clone(), scope)));
            }
        }
        changes
    }

    /// Notes the starts, updates and ends of incidents. An incident of the first state began earlier.
    fn note_incidents(&mut self, now_ms: u64, is_first: bool) {
        // The loss of a site begins with one application, which must not keep the blame for a short incident.
        let is_new_site =
            |it: &Incident| it.is_of_site() && self.open.iter().all(|open| open.cause != it.cause);
        let interval_ms =
            if self.incidents.iter().any(is_new_site) { 0 } else { UPDATE_INTERVAL_MS };
        let announcements = follow(&mut self.open, &self.incidents, now_ms, interval_ms);
        if self.incidents.iter().any(|it| it.known_id.is_none()) {
            self.incidents = identify(self.incidents.to_vec(), known_ids(&self.open)).into();
        }
        for open in &self.open {
            let new = || (Subject::Incident(open.cause.clone()), Scope::default());
            let (_, scope) = self.affected.entry(open.id.clone()).or_insert_with(new);
            let incident = self.incidents.iter().find(|incident| incident.cause == open.cause);
            for failure in incident.iter().flat_map(|incident| &incident.failures) {
                scope.pools.insert(failure.pool.clone());
            }
            // An outer name suffers from failing requests although none of its own pools fails.
            for name in incident.iter().flat_map(|incident| incident.suffering_names()) {
                if self.conditions.get(name).is_some_and(|now| !scope.includes(name, now)) {
                    scope.names.insert(name.clone());
                }
            }
        }
        for announcement in announcements {
            let Announcement { id, text, mut started_ms, .. } = announcement;
            // The report counts overlapping periods once. An application's period thus includes its failure at a lost site.
            if let Some(incident) = self.incidents.iter().find(|incident| incident.id() == id)
                && incident.origin.since_ms > 0
            {
                started_ms = started_ms.min(incident.origin.since_ms);
            }

            let (phase, affected) = match announcement.phase {
                Phase::Resolved => (Phase::Resolved, self.affected.remove(&id)),
                _ if is_first => (Phase::Updated, self.affected.get(&id).cloned()),
                phase => (phase, self.affected.get(&id).cloned()),
            };
            let Some((subject, scope)) = affected else { continue };
            self.facts.push((Some(subject), Fact::Incident { id, phase, started_ms, text, scope }));
        }
    }
}

/// Returns the causes for which the clients of a name have just left regions or pools.
fn causes_of_move<'s>(
    state: &'s State,
    name: &DnsName,
    before: Option<&Condition>,
    now: &Condition,
) -> BTreeSet<Cause<'s>> {
    let Some((name, before)) = state.config.names.get(name).zip(before) else {
        return BTreeSet::new();
    };
    let mut found = BTreeSet::new();
    for group in Group::all_of(name, state.config.resolves_aliases(name)) {
        let continents =
            now.abandoned.iter().flat_map(|id| state.avoided_paths(id)).map(|(from, _)| Some(from));
        let all = BTreeSet::from_iter(continents.chain([None]))
            .into_iter()
            .flat_map(|it| group.causes_in(state, it));
        for ((pool, region), causes) in all {
            let was_used = before.state.is_healthy()
                && before.own_regions.contains(region)
                && !before.idle.contains(pool);
            let is_left =
                was_used && (!now.own_regions.contains(region) || now.idle.contains(pool));
            // An endpoint on trial keeps a few clients.
            let is_abandoned = |id| before.state == AnswerState::Ok && now.abandoned.contains(id);
            found.extend(causes.into_iter().filter(|it| is_left || is_abandoned(it.endpoint)));
        }
    }
    // A server that has handed over its leadership has not failed.
    let is_standby = |id| {
        state.config.endpoint(id).is_some_and(|it| it.0.expects_one()) && state.health.is_up(id)
    };
    found.retain(|it| !is_standby(it.endpoint));
    found
}

/// Returns the failover that some causes make up, or `None` if they are all planned.
fn failover(
    causes: &BTreeSet<Cause<'_>>,
    first_failures: &impl Deref<Target = BTreeMap<EndpointId, u64>>,
    now_ms: u64,
) -> Option<Failover> {
    let shows_in_probes = |it: Reason| {
        it.is_path() || matches!(it, Reason::Failed | Reason::Uplink | Reason::Degraded)
    };
    causes.iter().find(|it| shows_in_probes(it.reason) || it.reason == Reason::FailedRequests)?;
    let probed = causes.iter().filter(|it| shows_in_probes(it.reason));
    let first_ms = probed.filter_map(|it| first_failures.get(it.endpoint)).min();
    Some(Failover { took_ms: first_ms.map(|ms| now_ms.saturating_sub(*ms)) })
}

fn known_ids<'o>(open: impl IntoIterator<Item = &'o OpenIncident>) -> KnownIds {
    let mut seen = BTreeSet::new();
    let distinct = open.into_iter().filter(|it| seen.insert(it.id.clone()));
    distinct.map(|it| (it.cause.clone(), it.id.clone())).collect()
}

/// Describes the nodes that have just reported that they had answered with another site than the majority.
fn splits(last: &State, state: &State) -> Vec<Fact> {
    let mut facts = Vec::new();
    for key in differing(&last.settled_failovers, &state.settled_failovers) {
        let Some(settled) = state.settled_failovers.get(key) else { continue };
        let Some(node) = settled.overruled else { continue };
        let (pool, _) = key;
        let node = node_name(state, node);
        let text = format!(
            "without a quorum, node {node} had answered with another site of pool {pool} than the majority"
        );
        let scope = Scope { pools: [pool.clone()].into(), ..Scope::default() };
        facts.push(Fact::change(text, String::new(), scope));
    }
    facts
}

fn describe_change(entry: &AuditEntry) -> String {
    let change = format_timestamps(&entry.change);
    if entry.role.is_empty() { change } else { format!("{}: {change}", entry.actor) }
}

/// Returns the names, and those of `pools`, whose declarations or runtime settings differ between two states.
fn touched(last: &State, state: &State, pools: &BTreeSet<PoolId>) -> Scope {
    fn settings<'s>(state: &'s State, pool: &'s Pool) -> impl PartialEq + use<'s> {
        let of_endpoint = |endpoint: &'s Endpoint| {
            let of_region = |id| {
                let weights = [None, Some(pool.id.clone())]
                    .map(|pool| state.weights.get(&(pool, Clone::clone(id))));
                let awaits_failback =
                    state.awaiting_failback.contains_key(&(pool.id.clone(), Clone::clone(id)));
                (
                    state.config.regions.get(id),
                    weights,
                    awaits_failback,
                    // Shedding for failed requests has no audit record, so it belongs to no change.
                    Vec::from_iter(
                        state
                            .reductions(&pool.id, id)
                            .filter(|(it, _)| !matches!(it, Reduction::Errors(_))),
                    ),
                )
            };
            (state.override_for(pool, endpoint), Vec::from_iter(endpoint.regions().map(of_region)))
        };
        let switch = state.active_sites.get(&pool.id).filter(|it| it.cause != SwitchCause::Failure);
        let endpoints = Vec::from_iter(pool.endpoints.iter().map(of_endpoint));
        (pool, state.pool_weights(pool), switch.map(|it| &it.regions), endpoints)
    }
    let (old, new) = (&*last.config, &*state.config);
    let monitors = differing(&old.monitors, &new.monitors);
    let by_monitor = new.pools.values().take_while(|_| !monitors.is_empty());
    let by_monitor =
        by_monitor.filter(|pool| pool.monitors().iter().any(|id| monitors.contains(id)));
    let differs = |id: &&PoolId| {
        old.pools.get(*id).map(|pool| settings(last, pool))
            != new.pools.get(*id).map(|pool| settings(state, pool))
    };
    let pools =
        pools.iter().filter(differs).chain(by_monitor.map(|pool| &pool.id)).cloned().collect();
    let policies = differing(&old.policies, &new.policies);
    let by_policy = new.names.values().take_while(|_| !policies.is_empty());
    let by_policy =
        by_policy.filter(|name| name.policy.as_ref().is_some_and(|id| policies.contains(&id)));
    let names =
        differing(&old.names, &new.names).into_iter().chain(differing(&last.shifts, &state.shifts));
    Scope { pools, names: names.chain(by_policy.map(|name| &name.name)).cloned().collect() }
}

/// Returns the part of `touched` that a change can have caused. Several changes may lie between two examined states.
fn within_app(touched: &Scope, entry: &AuditEntry, states: [&State; 2]) -> Scope {
    let Some(app) = &entry.app else { return touched.clone() };
    let has_pool = |id: &&PoolId| states.iter().any(|it| it.apps.owner_of_pool(id) == Some(app));
    let has_name =
        |name: &&DnsName| states.iter().any(|it| it.apps.owners.names.get(*name) == Some(app));
    let pools = touched.pools.iter().filter(has_pool).cloned().collect();
    Scope { pools, names: touched.names.iter().filter(has_name).cloned().collect() }
}
