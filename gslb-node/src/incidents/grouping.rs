//! Groups the failed regions of all pools by their cause.
//!
//! A site is the cause if it fails for most of its applications. It is also the cause if it fails for two applications
//! that work elsewhere, because probes find the failures of a lost site one after another. Any other failure belongs to
//! its application, which is an app or a pool of the main file. So does a failure that has no site, such as a
//! failed election, and so do requests that fail at several sites, unless they do so for most applications.

use super::failures::failures_of_pools;
use super::harm::{request_failures, unexplained_failures};
use super::relapses::{Course, carry_over};
use crate::outcomes::Evidence;
use crate::outcomes::conditions::Conditions;
use crate::outcomes::effect::Effect;
use geo::Continent;
use gslb_model::{AppId, DnsName, Endpoint, PoolId, RegionId};
use gslb_state::webhooks::Cause;
use gslb_state::{LeaderProblem, Severity, State};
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
    /// The start of the incident's own oldest failure, in ms since 1970. 0 if the state has no time for it.
    pub(super) started_ms: u64,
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
            && self.degradation.is_some_and(|(severity, _)| severity < Severity::Errors)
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

    pub(crate) fn has_failing_requests(&self) -> bool {
        self.failures.iter().any(|failure| failure.kind == FailureKind::Requests)
    }

    /// Returns whether this incident reports harm to the clients of a name.
    pub(crate) fn harms(&self, name: &DnsName) -> bool {
        self.effects().any(|(affected, effect)| affected == name && effect.is_harm())
    }

    pub(crate) fn has_pool(&self, pool: &PoolId) -> bool {
        self.failures.iter().any(|failure| failure.pool == *pool)
    }

    /// Returns the part of the incident that concerns an app, if any.
    pub(crate) fn of_app(&self, app: &AppId) -> Option<Self> {
        let app = Cause::App(app.clone());
        let of_app = self.failures.iter().filter(|failure| failure.application == app);
        let failures: Vec<Failure> = of_app.cloned().collect();
        if failures.is_empty() {
            return None;
        }

        Some(Self {
            cause: self.cause.clone(),
            failures,
            extent: self.extent,
            is_only_degraded: self.is_only_degraded,
            origin: self.origin.clone(),
            started_ms: self.started_ms,
            known_id: self.known_id.clone(),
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
            if !is_secondary {
                all.insert((Some(pool), None), incident);
            }

            let Some(site) = failure.failed_site() else { continue };
            for pool in [Some(pool), None] {
                all.entry((pool, Some(region))).or_insert(incident);
                all.insert((pool, Some(site)), incident);
            }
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
    let all: BTreeSet<_> = failures.map(|failure| (&failure.pool, failure.failed_site())).collect();
    move |failure| all.contains(&(&failure.pool, failure.failed_site()))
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

    let declared = sites_by_application(state);
    let broken = broken_applications(&failures, declared.len());
    let (own, local): (Vec<_>, Vec<_>) = failures.into_iter().partition(|failure| {
        matches!(failure.kind, FailureKind::Requests | FailureKind::Degraded)
            && broken.contains(&failure.application)
    });
    let sites = failed_sites(&declared, &local);
    let mut incidents = Vec::new();
    for (cause, mut failures) in by_cause(own, local, &sites) {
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
            started_ms: failures.first().map_or(0, |failure| failure.since_ms),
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

/// Returns the applications whose requests fail at several sites, unless most of all applications are among them.
fn broken_applications(failures: &[Failure], application_count: usize) -> BTreeSet<Cause> {
    let mut sites: BTreeMap<&Cause, BTreeSet<&RegionId>> = BTreeMap::new();
    for failure in failures.iter().filter(|failure| failure.kind == FailureKind::Requests) {
        sites.entry(&failure.application).or_default().insert(&failure.site);
    }
    sites.retain(|_, sites| sites.len() > 1);

    if sites.len() * 2 > application_count {
        return BTreeSet::new();
    }
    sites.into_keys().cloned().collect()
}

/// Assigns each `local` failure to its site if that is one of the failed `sites`, and every other failure to its
/// application.
fn by_cause(
    own: Vec<Failure>,
    local: Vec<Failure>,
    sites: &BTreeMap<RegionId, (usize, usize)>,
) -> BTreeMap<Cause, Vec<Failure>> {
    let (at_sites, elsewhere): (Vec<_>, Vec<_>) = local
        .into_iter()
        .partition(|failure| failure.failed_site().is_some_and(|site| sites.contains_key(site)));

    // The names whose harm the incident of each application reports.
    let mut reported: BTreeMap<Cause, BTreeSet<DnsName>> = BTreeMap::new();
    let mut grouped: BTreeMap<Cause, Vec<Failure>> = BTreeMap::new();
    for failure in own.into_iter().chain(elsewhere) {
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

/// Returns the sites at which each application has monitored endpoints.
fn sites_by_application(state: &State) -> BTreeMap<Cause, BTreeSet<&RegionId>> {
    let mut declared: BTreeMap<Cause, BTreeSet<&RegionId>> = BTreeMap::new();
    for pool in state.config.pools.values() {
        let monitored = pool.endpoints.iter().filter(|endpoint| pool.is_monitored(endpoint));
        let sites = declared.entry(application(state, &pool.id)).or_default();
        sites.extend(monitored.map(Endpoint::physical_region));
    }
    declared
}

/// Returns the sites that are causes, each with the numbers of its failing applications and of all its applications.
fn failed_sites(
    declared: &BTreeMap<Cause, BTreeSet<&RegionId>>,
    failures: &[Failure],
) -> BTreeMap<RegionId, (usize, usize)> {
    let mut failing: BTreeMap<&Cause, BTreeSet<&RegionId>> = BTreeMap::new();
    for failure in failures {
        failing.entry(&failure.application).or_default().extend(failure.failed_site());
    }

    let candidates: BTreeSet<&RegionId> =
        failures.iter().filter_map(Failure::failed_site).collect();
    let mut causes = BTreeMap::new();
    for site in candidates {
        let here: Vec<_> = failing.iter().filter(|(_, sites)| sites.contains(site)).collect();
        let all = declared.values().filter(|sites| sites.contains(site)).count().max(here.len());
        let working_elsewhere = here.iter().filter(|(application, failed)| {
            declared.get(**application).is_some_and(|sites| !sites.is_subset(failed))
        });

        // A site's only application is the cause if it fails at other sites too.
        let is_only_application = matches!(here.as_slice(), [(_, sites)] if sites.len() > 1);
        let is_most = here.len() * 2 > all && !is_only_application;
        if is_most || working_elsewhere.count() >= 2 {
            causes.insert(site.clone(), (here.len(), all));
        }
    }
    causes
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
            "fra is down for all 40 applications (HTTP 503); clients of a0.g.example and 38 more are still served",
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
        assert_eq!(incidents[0].line().since_ms, site.line().since_ms + 1_000);
        assert_eq!(site.line().error.unwrap(), "HTTP 503");
        let clients = "clients of a0.g.example and 38 more are still served";
        assert_eq!(site.line().detail, format!("HTTP 503; {clients}"));
        assert_eq!(site.line().clients.unwrap(), clients);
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
