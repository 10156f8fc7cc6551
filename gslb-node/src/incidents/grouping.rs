//! Groups the failed regions of all pools by their cause.
//!
//! A site is the cause if it fails for most of its applications. It is also the cause if it fails for two applications
//! that work elsewhere, because probes find the failures of a lost site one after another. Any other failure belongs to
//! its application, which is an app or a pool of the main file. So does a failure that has no site, such as a
//! failed election.

use super::harm::{request_failures, unexplained_failures};
use super::leaders::{election_failure, unclear_pools};
use super::relapses::{Course, carry_over};
use crate::health::degraded;
use crate::outcomes::Evidence;
use crate::outcomes::conditions::{
    Condition, Conditions, failed_regions, is_failing, taken_out_since,
};
use crate::outcomes::effect::Effect;
use geo::Continent;
use gslb_api::AnswerState;
use gslb_data_path::compile::{Group, Reason};
use gslb_data_path::outlook::shortage::stopped_standbys;
use gslb_model::EndpointId;
use gslb_model::{AppId, DnsName, Endpoint, Pool, PoolId, RegionId};
use gslb_state::webhooks::Cause;
use gslb_state::{Checks, LeaderProblem, OverrideKind, State, StateSource};
use gslb_state::{ServedState, Severity};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FailureKind {
    /// The region works, but has failed repeatedly and not stayed up for long enough.
    Resting,
    /// The endpoints are taken out, and no client suffers.
    Drained,
    /// The endpoints still work, but so badly that their clients have moved.
    Degraded,
    /// The endpoints pass their checks, but too many requests fail there.
    Requests,
    Down,
    /// Clients get no working endpoint although no region has failed, for example because of overrides.
    Answers,
    /// The pool has no leader, or several.
    Election(LeaderProblem),
}

/// The failure of one pool at one site, or of its election.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) since_ms: u64,
    pub(crate) pool: PoolId,
    /// For an election or for `Answers`, this is only the site of the pool's first endpoint. See [`Self::failed_site`].
    pub(crate) site: RegionId,
    /// The region in which the pool declares the endpoint or alias.
    pub(super) region: RegionId,
    pub(super) kind: FailureKind,
    /// The severity of a degradation, and whether its move was undone.
    pub(super) degradation: Option<(Severity, bool)>,
    /// The continents with a broken path, if only their clients are affected.
    pub(super) continents: BTreeSet<Continent>,
    /// The app of the pool, or else the pool itself.
    pub(super) application: Cause,
    /// The error of one failed endpoint. It may be empty.
    pub(super) error: String,
    /// Whether the application also has an incident of its own, which then accounts for its clients.
    pub(super) is_secondary: bool,
    pub(super) course: Course,
    /// The names that use the pool, each with the worst effect to which this failure contributes.
    pub(super) names: Arc<[(DnsName, Effect)]>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Incident {
    pub(crate) cause: Cause,
    /// The failures, oldest first, and secondary failures last. Never empty.
    pub(crate) failures: Vec<Failure>,
    /// For a site, the number of its applications that fail, and the number of all its applications.
    pub(super) extent: (usize, usize),
    /// Whether no endpoint is down.
    pub(super) is_only_degraded: bool,
    /// The oldest failure of the cause. For an application, it may belong to the incident of a site.
    pub(super) origin: Failure,
    /// The ID that the incident got when it opened. `None` while it is new.
    pub(super) known_id: Option<String>,
}

impl Failure {
    /// Returns a key that is equal for errors of one kind, and sorts outages first.
    pub(super) fn error_kind(&self) -> impl Ord {
        let degradation = (self.kind == FailureKind::Degraded).then_some(self.degradation);
        (self.kind == FailureKind::Requests, degradation, self.leader_problem())
    }

    pub(super) fn leader_problem(&self) -> Option<LeaderProblem> {
        match self.kind {
            FailureKind::Election(problem) => Some(problem),
            FailureKind::Resting
            | FailureKind::Drained
            | FailureKind::Degraded
            | FailureKind::Requests
            | FailureKind::Down
            | FailureKind::Answers => None,
        }
    }

    /// Returns the site at which the pool fails, or `None` if the failure concerns the whole pool.
    pub(super) fn failed_site(&self) -> Option<&RegionId> {
        let is_of_pool = matches!(self.kind, FailureKind::Election(_) | FailureKind::Answers);
        (!is_of_pool).then_some(&self.site)
    }

    /// Returns the names that this failure harms.
    pub(super) fn harmed_names(&self) -> impl Iterator<Item = &DnsName> {
        self.names.iter().filter(|(_, effect)| effect.is_harm()).map(|(name, _)| name)
    }

    /// Returns whether the endpoints are slower than the nodes have learned, or have occasional errors.
    pub(super) fn may_be_normal(&self) -> bool {
        self.kind == FailureKind::Degraded
            && self.degradation.is_some_and(|(it, _)| it < Severity::Errors)
    }

    pub(super) fn has_undone_move(&self) -> bool {
        matches!(self.degradation, Some((_, true)))
    }

    pub(super) fn is_of(&self, cause: &Cause) -> bool {
        match cause {
            Cause::Site(site) => self.failed_site() == Some(site),
            application => self.application == *application,
        }
    }
}

impl Incident {
    /// Returns whether the failures include those of a site or application.
    pub(crate) fn covers(&self, cause: &Cause) -> bool {
        self.failures.iter().any(|failure| failure.is_of(cause))
    }

    pub(super) fn has_undone_move(&self) -> bool {
        self.failures.iter().any(Failure::has_undone_move)
    }

    pub(crate) fn has_failed_election(&self) -> bool {
        self.failures.iter().any(|failure| failure.leader_problem().is_some())
    }

    /// Returns whether this incident reports harm to the clients of a name.
    pub(crate) fn harms(&self, name: &DnsName) -> bool {
        self.effects().any(|(affected, effect)| affected == name && effect.is_harm())
    }

    pub(crate) fn has_pool(&self, pool: &PoolId) -> bool {
        self.failures.iter().any(|it| it.pool == *pool)
    }

    /// Returns the part of the incident that concerns an app, if any.
    pub(crate) fn of_app(&self, app: &AppId) -> Option<Self> {
        let app = Cause::App(app.clone());
        let failures =
            Vec::from_iter(self.failures.iter().filter(|it| it.application == app).cloned());
        let (cause, extent, origin) = (self.cause.clone(), self.extent, self.origin.clone());
        (!failures.is_empty()).then_some(Self {
            cause,
            failures,
            extent,
            origin,
            known_id: self.known_id.clone(),
            is_only_degraded: self.is_only_degraded,
        })
    }

    pub(crate) fn is_of_site(&self) -> bool {
        matches!(self.cause, Cause::Site(_))
    }

    /// Returns whether the cause is a site that fails for most of its applications.
    pub(crate) fn is_site_loss(&self) -> bool {
        self.is_of_site() && !self.is_resting() && self.extent.0 * 2 > self.extent.1
    }

    /// Returns the affected names with their worst effects, except for those of secondary failures.
    pub(super) fn effects(&self) -> impl Iterator<Item = &(DnsName, Effect)> {
        let primary = self.failures.iter().filter(|failure| !failure.is_secondary);
        primary.flat_map(|failure| failure.names.iter())
    }

    /// Returns the worst effect that this incident has on clients.
    pub(crate) fn effect(&self) -> Effect {
        self.effects().map(|(_, effect)| *effect).min().unwrap_or(Effect::Served)
    }
}

/// Returns the incident that explains the findings about each pool, each site, and each pool at a site.
pub(crate) fn incidents_by_subject(
    incidents: &[Incident],
) -> BTreeMap<(Option<&PoolId>, Option<&RegionId>), &Incident> {
    let mut all = BTreeMap::new();
    // The worst incident is inserted last, and so replaces the others.
    for incident in incidents.iter().rev() {
        for failure in &incident.failures {
            let Failure { pool, region, is_secondary, .. } = failure;
            all.extend((!is_secondary).then_some(((Some(pool), None), incident)));
            let Some(site) = failure.failed_site() else { continue };
            for pool in [Some(pool), None] {
                all.entry((pool, Some(region))).or_insert(incident);
            }
            all.extend([Some(pool), None].map(|pool| ((pool, Some(site)), incident)));
        }
    }
    all
}

/// Returns whether a failure belongs to an open incident already. Drained endpoints stay in an incident, but join none,
/// because the start of an extended or replaced drain is unknown.
pub(crate) type IsKnown<'k> = &'k dyn Fn(&Failure) -> bool;

/// Returns the [`IsKnown`] of a list of open incidents.
pub(crate) fn is_among(open: &[Incident]) -> impl Fn(&Failure) -> bool {
    let failures = open.iter().flat_map(|incident| &incident.failures);
    let failures = failures.filter(|failure| !failure.is_resting());
    let all = BTreeSet::from_iter(failures.map(|failure| (&failure.pool, failure.failed_site())));
    move |failure| all.contains(&(&failure.pool, failure.failed_site()))
}

/// Returns the pools with a failed region, except for standbys that no client needs.
fn failed_pools<'s>(state: &'s ServedState, checks: &Checks) -> BTreeSet<&'s PoolId> {
    let failing = checks.failing().filter_map(|id| Some(&state.config.endpoint(id)?.0.id));
    let offline = state.config.pools.keys().take_while(|_| !state.offline_regions.is_empty());
    let mut pools = BTreeSet::from_iter(failing.chain(offline));
    pools.retain(|id| {
        state.config.pools.get(*id).is_some_and(|it| !failed_regions(state, checks, it).is_empty())
    });
    if pools.is_empty() { pools } else { &pools - &stopped_standbys(state) }
}

pub(super) fn application(state: &State, pool: &PoolId) -> Cause {
    state
        .apps
        .owner_of_pool(pool)
        .map_or_else(|| Cause::Pool(pool.clone()), |app| Cause::App(app.clone()))
}

/// Returns the incidents, with the worst effect on clients first. `conditions` must have at least the
/// [troubled](Evidence::troubled_conditions) names. Every harmed name is in an incident that reports the harm.
pub(crate) fn group(
    evidence: Evidence<'_>,
    conditions: &Conditions,
    is_known: IsKnown<'_>,
    open: &[Incident],
) -> Vec<Incident> {
    let state = evidence.state;
    let mut failures = failures_of_pools(evidence, conditions);
    failures.retain(|failure| failure.kind != FailureKind::Drained || is_known(failure));
    failures.extend(request_failures(evidence, conditions));
    failures.extend(unexplained_failures(evidence, conditions, &failures));
    carry_over(evidence, open, &mut failures);
    if failures.is_empty() {
        return Vec::new();
    }

    failures.sort_by_key(|failure| failure.since_ms);
    let mut oldest: BTreeMap<Cause, Failure> = BTreeMap::new();
    for failure in &failures {
        oldest.entry(failure.application.clone()).or_insert_with(|| failure.clone());
    }

    let sites = failed_sites(state, &failures);
    let mut incidents = Vec::new();
    for (cause, mut failures) in by_cause(failures, &sites) {
        failures.sort_by_key(|failure| (failure.is_secondary, failure.since_ms));
        let Some(origin) = oldest.get(&cause).or(failures.first()).cloned() else { continue };
        let present: Vec<&Failure> =
            failures.iter().filter(|failure| !failure.is_resting()).collect();
        let failing: BTreeSet<&Cause> =
            present.iter().map(|failure| &failure.application).collect();
        let extent = match &cause {
            Cause::Site(site) => {
                let (affected, all) = sites.get(site).copied().unwrap_or_default();
                (if failing.is_empty() { affected } else { failing.len() }, all)
            }
            Cause::App(_) | Cause::Pool(_) => (1, 1),
        };
        let is_only_degraded = !present.is_empty()
            && present.iter().all(|failure| failure.kind == FailureKind::Degraded);
        incidents.push(Incident {
            cause,
            is_only_degraded,
            failures,
            extent,
            origin,
            known_id: None,
        });
    }
    incidents
        .sort_by_cached_key(|incident| (incident.effect(), Reverse(incident.effects().count())));
    incidents
}

/// Returns the failed and degraded sites and the failed elections of all pools that some name uses.
fn failures_of_pools(evidence: Evidence<'_>, conditions: &Conditions) -> Vec<Failure> {
    let Evidence { state, checks, now_ms, .. } = evidence;
    let abandoned: BTreeSet<&EndpointId> =
        conditions.values().flat_map(|condition| &condition.abandoned).collect();
    let mut failed = failed_pools(state, checks);
    failed.extend(abandoned.iter().filter_map(|id| Some(&state.config.endpoint(id)?.0.id)));
    failed.extend(unclear_pools(state, now_ms));
    if failed.is_empty() {
        return Vec::new();
    }

    let mut users: BTreeMap<&PoolId, Vec<_>> = BTreeMap::new();
    for (name, condition) in conditions {
        let nested = condition.nested.iter().filter_map(|inner| conditions.get(inner));
        for user in [condition].into_iter().chain(nested) {
            // An outer name can avoid the bad answers of its nested name.
            let effect = if condition.state.is_healthy() { condition } else { user };
            for pool in user.pools.iter().filter(|pool| failed.contains(pool)) {
                users.entry(pool).or_default().push((name, effect));
            }
        }
    }

    let mut found = Vec::new();
    for (id, names) in users {
        let Some(pool) = state.config.pools.get(id) else { continue };
        found.extend(failures(state, checks, pool, &abandoned, &names));
        found.extend(election_failure(state, pool, &names, now_ms));
    }
    found
}

/// Assigns each failure to its site if that is one of the failed `sites`, and otherwise to its application.
fn by_cause(
    failures: Vec<Failure>,
    sites: &BTreeMap<RegionId, (usize, usize)>,
) -> BTreeMap<Cause, Vec<Failure>> {
    let (at_sites, own): (Vec<_>, Vec<_>) = failures
        .into_iter()
        .partition(|failure| failure.failed_site().is_some_and(|site| sites.contains_key(site)));

    // The names whose harm the incident of each application reports.
    let mut reported: BTreeMap<Cause, BTreeSet<DnsName>> = BTreeMap::new();
    let mut grouped: BTreeMap<Cause, Vec<Failure>> = BTreeMap::new();
    for failure in own {
        let names = reported.entry(failure.application.clone()).or_default();
        names.extend(failure.harmed_names().cloned());
        grouped.entry(failure.application.clone()).or_default().push(failure);
    }

    for failure in at_sites {
        let is_secondary = reported
            .get(&failure.application)
            .is_some_and(|names| failure.harmed_names().all(|name| names.contains(name)));
        let cause = Cause::Site(failure.site.clone());
        grouped.entry(cause).or_default().push(Failure { is_secondary, ..failure });
    }
    grouped
}

/// A failed endpoint with its pool, which may belong to a nested name.
type Origin<'s> = (&'s Pool, &'s Endpoint);

/// Returns the time at which the problem of an endpoint began.
fn start_ms(state: &State, (pool, endpoint): &Origin<'_>) -> Option<u64> {
    let health = state.health.agreed.get(&endpoint.id);
    let failed_ms = health.filter(|health| !health.up).map(|health| health.since_ms);
    failed_ms
        .or(state.brakes.since(&pool.id))
        .or(health.and_then(|it| Some(it.degraded?.since_ms)))
        .or_else(|| Some(state.error_share(&pool.id, &endpoint.region)?.since_ms))
        .or_else(|| state.avoided_paths(&endpoint.id).map(|(_, it)| it.since_ms).min())
}

fn degradation_of(state: &State, pool: &Pool, endpoint: &Endpoint) -> Option<(Severity, bool)> {
    let cause = state.degraded(pool, endpoint)?.cause;
    Some((cause.severity(), state.undone_move(&pool.id, cause).is_some()))
}

fn cut_off_continents(state: &State, pool: &Pool, endpoint: &Endpoint) -> BTreeSet<Continent> {
    let is_sound = state.degraded(pool, endpoint).is_none()
        && state.error_share(&pool.id, &endpoint.region).is_none();
    state.avoided_paths(&endpoint.id).filter(|_| is_sound).map(|(from, _)| from).collect()
}

/// Returns the failures of a pool. An alias to a steered name fails at the sites of the failed endpoints behind it.
///
/// A failure that began during a drain is planned, unless clients still get its region and suffer.
fn failures(
    state: &State,
    checks: &Checks,
    pool: &Pool,
    abandoned: &BTreeSet<&EndpointId>,
    names: &[(&DnsName, &Condition)],
) -> Vec<Failure> {
    let since_ms = |origin: &Origin<'_>| start_ms(state, origin);
    let (regions, mut by_site) = (failed_regions(state, checks, pool), BTreeMap::new());
    let is_down =
        |it: &Endpoint| regions.contains(&&it.region) && is_failing(state, checks, pool, it);
    let origins = pool.endpoints.iter().flat_map(|it| {
        let nested = is_down(it).then(|| failed_behind(state, pool, it)).flatten();
        nested.unwrap_or_else(|| vec![(pool, it)]).into_iter().map(move |origin| (it, origin))
    });
    for (endpoint, origin) in origins {
        let is_down = is_down(endpoint);
        let is_harmless = || {
            names
                .iter()
                .all(|(_, it)| it.state.is_healthy() || !it.own_regions.contains(&endpoint.region))
        };
        // A drain moves no clients of a single site, so its failover was not planned.
        let has_failed_over = !state.can_drain_active_site(&pool.id)
            && state.awaits_failback(&pool.id, &endpoint.region)
            && !state.is_forced(pool, endpoint, OverrideKind::ForceDown);
        let kind = match taken_out_since(state, pool, endpoint)
            .filter(|_| !has_failed_over && is_harmless())
        {
            Some(drained_ms) if is_down && since_ms(&origin) <= Some(drained_ms) => {
                FailureKind::Drained
            }
            None if is_down => FailureKind::Down,
            None if abandoned.contains(&endpoint.id) => FailureKind::Degraded,
            _ => continue,
        };
        let (worst, _, all) =
            by_site.entry(origin.1.physical_region()).or_insert((kind, endpoint, Vec::new()));
        *worst = kind.max(*worst);
        all.push(origin);
    }
    let failure =
        |(site, (kind, first, endpoints)): (&RegionId, (_, &Endpoint, Vec<Origin<'_>>))| Failure {
            kind,
            // The failure of an uplink has no time in the state.
            since_ms: endpoints.iter().filter_map(since_ms).max().unwrap_or(0),
            pool: pool.id.clone(),
            site: site.clone(),
            region: first.region.clone(),
            application: match (application(state, &pool.id), endpoints.first()) {
                (Cause::Pool(_), Some((inner, _))) => application(state, &inner.id),
                (app, _) => app,
            },
            error: endpoints.first().map(|(_, it)| error_of(state, it)).unwrap_or_default(),
            degradation: degradation_of(state, pool, first),
            continents: cut_off_continents(state, pool, first),
            is_secondary: false,
            course: Course::First,
            names: names
                .iter()
                .map(|&(name, it)| (name.clone(), effect(state, it, pool, first)))
                .collect(),
        };
    by_site.into_iter().map(failure).collect()
}

/// Returns the worst answer of a name to which the failure of an endpoint's site contributes. If clients get failing
/// endpoints because another site is forced up, that site is the cause.
fn effect(state: &State, name: &Condition, pool: &Pool, endpoint: &Endpoint) -> Effect {
    let mut served = pool.endpoints.iter().filter(|it| name.own_regions.contains(&it.region));
    let has_other_cause = name.state == AnswerState::Failing
        && served.clone().all(|it| it.physical_region() != endpoint.physical_region())
        && served.any(|it| state.is_forced_up(pool, it));
    if has_other_cause { Effect::Served } else { Effect::of_answer(&name.state) }
}

/// Returns the failed endpoints behind an alias that is down with its steered name, and `None` for other endpoints. The
/// list is empty if planned work has taken that name out.
fn failed_behind<'s>(
    state: &'s State,
    pool: &'s Pool,
    alias: &Endpoint,
) -> Option<Vec<Origin<'s>>> {
    state.nested_failure(pool, alias).filter(|it| *it == StateSource::SteeredName)?;
    let name = state.config.names.get(state.steered_target(alias)?)?;
    let causes = Group::all_of(name, state.config.resolves_aliases(name)).next()?.causes(state);
    let failed = causes
        .into_values()
        .flatten()
        .filter(|it| matches!(it.reason, Reason::Failed | Reason::Uplink));
    Some(
        failed
            .filter_map(|it| state.config.endpoint(it.endpoint))
            .map(|(pool, it)| -> (&Pool, _) { (pool, it) })
            .collect(),
    )
}

/// Returns the error that one node has reported for a failed endpoint.
pub(super) fn error_of(state: &State, endpoint: &Endpoint) -> String {
    let mut votes =
        state.health.votes.get(&endpoint.id).into_iter().flat_map(|votes| votes.values());
    let degraded = state.health.agreed.get(&endpoint.id).and_then(|it| it.degraded);
    match votes.find(|vote| !vote.up) {
        Some(vote) => vote.reason.clone(),
        None if state.offline_regions.contains(endpoint.physical_region()) => {
            "its uplink is down".to_owned()
        }
        None => {
            let shed = || {
                Some(
                    state
                        .error_share(&state.config.endpoint(&endpoint.id)?.0.id, &endpoint.region)?
                        .to_string(),
                )
            };
            degraded
                .map(|it| degraded::reason(state, &endpoint.id, it.cause))
                .or_else(shed)
                .unwrap_or_default()
        }
    }
}

/// Returns the sites that are causes, each with the numbers of its failing applications and of all its applications.
fn failed_sites(state: &State, failures: &[Failure]) -> BTreeMap<RegionId, (usize, usize)> {
    let mut declared: BTreeMap<Cause, BTreeSet<&RegionId>> = BTreeMap::new();
    for pool in state.config.pools.values() {
        let monitored = pool.endpoints.iter().filter(|endpoint| pool.is_monitored(endpoint));
        let sites = declared.entry(application(state, &pool.id)).or_default();
        sites.extend(monitored.map(Endpoint::physical_region));
    }
    let mut failing: BTreeMap<&Cause, BTreeSet<&RegionId>> = BTreeMap::new();
    for failure in failures {
        failing.entry(&failure.application).or_default().extend(failure.failed_site());
    }
    let is_cause = |site: &RegionId| {
        let here = Vec::from_iter(failing.iter().filter(|(_, sites)| sites.contains(site)));
        let all = declared.values().filter(|sites| sites.contains(site)).count().max(here.len());
        let working_elsewhere = here.iter().filter(|(application, failed)| {
            declared.get(**application).is_some_and(|sites| !sites.is_subset(failed))
        });
        // A site's only application is the cause if it fails at other sites too.
        let is_only_application = matches!(here.as_slice(), [(_, sites)] if sites.len() > 1);
        let is_most = here.len() * 2 > all && !is_only_application;
        (is_most || working_elsewhere.count() >= 2).then(|| (site.clone(), (here.len(), all)))
    };
    BTreeSet::from_iter(failures.iter().filter_map(Failure::failed_site))
        .into_iter()
        .filter_map(is_cause)
        .collect()
}

#[cfg(test)]
mod tests {
    use crate::incidents::scene::Scene;
    use crate::outcomes::effect::Effect;
    use gslb_state::{Degradation, OverrideKind};

    #[test]
    fn a_lost_site_and_a_broken_app_are_two_incidents() {
        let mut scene = Scene::new(40);
        assert_eq!(scene.texts(), [""; 0]);
        scene.fail(0..40, "fra");
        scene.fail([7], "iad");
        scene.fail([7], "sin");
        let expected = [
            "app a7 fails in iad and sin (HTTP 503); clients of a7.g.example get failing endpoints",
            "fra is down for all 40 applications (HTTP 503); clients of a0.g.example and 38 more get working endpoints",
        ];
        assert_eq!(scene.texts(), expected);
        let (incidents, fra) = (scene.incidents(), "fra".parse().unwrap());
        let [a7, a8] = ["a7", "a8"].map(|id| id.parse().unwrap());
        let by_subject = super::incidents_by_subject(&incidents);
        let subjects =
            [(Some(&a7), None), (Some(&a7), Some(&fra)), (Some(&a8), None), (None, Some(&fra))];
        assert_eq!(
            subjects.map(|it| by_subject[&it].id()),
            [0, 1, 1, 1].map(|at| incidents[at].id())
        );
        let site = &incidents[1];
        let of_team = site.of_app(&"a7".parse().unwrap()).unwrap().line();
        assert_eq!((of_team.id, of_team.since_ms), (site.line().id, site.line().since_ms));
    }

    #[test]
    fn only_the_site_that_stays_in_the_answers_is_blamed_for_them() {
        let mut scene = Scene::new(2);
        scene.fail(0..2, "fra");
        scene.fail(0..2, "iad");
        scene.set_override("iad", OverrideKind::ForceUp);
        let effects =
            Vec::from_iter(scene.incidents().iter().map(|it| (it.line().subject, it.effect())));
        assert_eq!(
            effects,
            [("iad".into(), Effect::FailingEndpoints), ("fra".into(), Effect::Served)]
        );
    }

    #[test]
    fn a_server_that_stops_while_drained_is_no_part_of_an_outage() {
        let mut scene = Scene::new(3);
        scene.drain("fra");
        ["fra", "iad", "sin"].into_iter().for_each(|site| scene.fail([0], site));
        assert_eq!(
            Vec::from_iter(scene.incidents().iter().map(|it| it.title())),
            ["app a0 fails in iad and sin"]
        );
    }

    #[test]
    fn degradation_is_an_incident_only_if_it_moves_clients() {
        let mut scene = Scene::new(3);
        scene.degrade(0, "sin", Degradation::FailedProbes);
        scene.degrade(1, "fra", Degradation::Cooldown);
        assert_eq!(scene.texts(), [""; 0]);
        scene.degrade(2, "fra", Degradation::SlowProbes);
        assert_eq!(
            Vec::from_iter(scene.incidents().iter().map(|it| it.title())),
            ["app a2 is degraded in fra"]
        );
    }

    #[test]
    fn the_cause_follows_the_pattern_of_failures() {
        let titles = |apps: usize, failures: &[(usize, &str)]| {
            let mut scene = Scene::new(apps);
            failures.iter().for_each(|(app, site)| scene.fail([*app], site));
            Vec::from_iter(scene.incidents().iter().map(|incident| incident.title()))
        };
        assert_eq!(titles(1, &[(0, "fra")]), ["fra is down"]);
        assert_eq!(titles(1, &[(0, "fra"), (0, "iad")]), ["app a0 fails in fra and iad"]);
        assert_eq!(titles(2, &[(0, "fra")]), ["app a0 fails in fra"]);
        assert_eq!(titles(9, &[(0, "fra"), (1, "fra")]), ["fra fails for 2 of 9 applications"]);
        let everywhere = [0, 1].map(|app| ["fra", "iad", "sin"].map(|site| (app, site))).concat();
        let apps = ["app a0 fails in fra, iad and sin", "app a1 fails in fra, iad and sin"];
        assert_eq!(titles(9, &everywhere), apps);
    }

    #[test]
    fn a_drain_excuses_only_later_failures() {
        let mut scene = Scene::new(3);
        scene.fail(0..3, "fra");
        scene.drain("fra");
        scene.drain("iad");
        scene.fail(0..3, "iad");
        assert_eq!(scene.incidents().len(), 1);
        assert!(scene.texts()[0].starts_with("fra is down"));
    }
}
