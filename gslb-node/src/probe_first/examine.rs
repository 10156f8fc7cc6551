//! Plans the probes of a change, runs them, and judges the results.

use super::ProbeFirst;
use super::changed::{Subject, changed_endpoints, fallback_subjects, new_fallbacks, touched_pools};
use super::findings::Findings;
use super::judge::{FailingName, Observed, Service, failing_names};
use super::leaders::Served;
use super::names::{Dependent, dependents};
use super::round::Round;
use super::routes::count_missing_routes;
use super::sample::{self, Group, PROBES_MAX};
use crate::context::budget::run_low_priority;
use crate::context::reads::PreviewTurn;
use crate::context::{Principal, Result};
use crate::hosts::Lookups;
use gslb_model::{Endpoint, EndpointId, Pool, PoolId, RegionId, Target};
use gslb_state::command::PutConfig;
use gslb_state::{Grant, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const FAILED: &str = "cannot check the endpoints, and nothing was changed: see the node's log";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    /// The change is about to be committed.
    Commit,
    /// A preview with `--probe`. It sends no stored secret to a new address.
    ProbingPreview,
    /// A preview that sends no probes, and judges only by the committed health.
    Preview,
}

/// A configuration that an operator proposes.
pub(crate) struct Proposed {
    pub(crate) before: Arc<State>,
    pub(crate) put: PutConfig,
    pub(crate) grant: Grant,
    pub(crate) lookups: Lookups,
    pub(crate) mode: Mode,
}

/// The inputs for the judgement of a change, apart from the probe results.
pub(super) struct Plan {
    pub(super) before: Arc<State>,
    pub(super) next: State,
    /// The names that may work now, and that depend on a changed or failing pool afterwards.
    dependents: Vec<Dependent>,
    pub(super) sample: Vec<Subject>,
    /// The changed endpoints that are not probed before the commit.
    pub(super) unsampled: Vec<Subject>,
    /// The endpoints whose new host names do not exist, each with the reason.
    pub(super) unresolved: BTreeMap<EndpointId, String>,
    /// Whether the change adds the first pools of the cluster.
    pub(super) is_first_apply: bool,
}

impl Plan {
    /// Plans the probes of a change. Returns `None` if there is nothing to probe or judge.
    pub(super) fn new(Proposed { before, put, grant, lookups, mode }: Proposed) -> Option<Self> {
        let touched = touched_pools(&before, &put.config);
        let fallbacks = new_fallbacks(&before.config, &put.config);
        let mut suspects = touched.clone();
        suspects.extend(fallbacks.iter().map(|(pool, _)| pool.clone()));
        let down = before.health.agreed.iter().filter(|(_, health)| !health.up);
        let unresolved = unresolved_endpoints(&before, &put, &lookups);
        let failing = down.map(|(id, _)| id).chain(unresolved.keys());
        suspects.extend(failing.filter_map(|id| Some(put.config.endpoint(id)?.0.id.clone())));
        suspects.extend(before.brakes.pools.keys().cloned());
        if suspects.is_empty() {
            return None;
        }
        let mut dependents = dependents(&before.config, &put.config, &suspects);
        let checked = Observed::default().applied_to(&before);
        dependents.retain(|dependent| dependent.old.may_work(&checked));
        let is_first_apply =
            before.config.pools.is_empty() && dependents.is_empty() && mode != Mode::ProbingPreview;
        if is_first_apply && (mode == Mode::Preview || put.config.endpoints().count() > PROBES_MAX)
        {
            return None;
        }
        let mut next =
            before.with_config_put_by(&put, &grant).with_health_reconciled(&before.config);
        lookups.details().apply(&before, &mut next);
        next.inherit_elections(&before);
        let mut subjects = changed_endpoints(&before, &next, &touched);
        subjects.extend(fallback_subjects(&next, &fallbacks));
        let in_use: BTreeSet<&PoolId> =
            dependents.iter().flat_map(|dependent| dependent.new.pools(&put.config)).collect();
        for subject in &mut subjects {
            match mode {
                // A slow endpoint must not delay a change that cannot break a working name.
                Mode::Commit => subject.job.is_brief = !in_use.contains(&subject.pool),
                Mode::ProbingPreview => subject.keep_stored_secrets(&before),
                Mode::Preview => {}
            }
        }
        let (sample, unsampled) =
            if mode == Mode::Preview { (Vec::new(), subjects) } else { sample::split(subjects) };
        Some(Self { before, next, dependents, sample, unsampled, unresolved, is_first_apply })
    }

    /// Combines the results of the probes and lookups. If the whole sample of a group fails, the other endpoints of
    /// that group count as failing too.
    pub(super) fn observed(&self, round: &Round) -> Observed {
        let mut observed = Observed::default();
        let mut has_only_failures: BTreeMap<Group, bool> = BTreeMap::new();
        let mut note = |subject: &Subject, service: Service| match subject.endpoint.target {
            Target::Address(address) if subject.is_fallback => {
                let failed = (service == Service::Failing).then(|| (subject.pool.clone(), address));
                observed.failed_fallbacks.extend(failed);
            }
            _ => drop(observed.endpoints.insert(subject.endpoint.id.clone(), service)),
        };
        for probed in &round.probed {
            let service = match probed.verdict(&self.next) {
                Some(true) => Service::Working,
                Some(false) => Service::Failing,
                None => Service::Unknown,
            };
            *has_only_failures.entry(Group::of(&probed.subject)).or_insert(true) &=
                service == Service::Failing;
            note(&probed.subject, service);
        }
        for subject in &self.unsampled {
            let fails = has_only_failures.get(&Group::of(subject)) == Some(&true);
            note(subject, if fails { Service::Failing } else { Service::Unknown });
        }
        observed.endpoints.extend(self.unresolved.keys().map(|id| (id.clone(), Service::Failing)));
        observed
    }

    pub(super) fn failing_names(&self, observed: &Observed) -> Vec<FailingName> {
        failing_names(&self.before, &self.next, observed, &self.dependents)
    }

    /// Returns the endpoints of pools with `expect = "one"` whose servers the clients get before the change.
    pub(super) fn served_in_elections(&self) -> BTreeSet<&EndpointId> {
        let before = Observed::default().applied_to(&self.before);
        let mut served = BTreeSet::new();
        for dependent in &self.dependents {
            let Some(pool) = dependent.new.electing_pool(&self.next) else { continue };
            let endpoints = Served::new(&before, dependent).in_pool(pool);
            served.extend(endpoints.into_iter().map(|endpoint| &endpoint.id));
        }
        served
    }

    /// Describes the regions that work now in a pool in use, and whose changed endpoints leave none that does. A pool
    /// with `expect = "one"` never counts, because its standbys do not pass.
    pub(super) fn lost_regions(&self, observed: &Observed) -> Vec<String> {
        let mut lost = Vec::new();
        for (id, old_ids) in self.predecessors_of_pools_in_use() {
            let Some(pool) = self.next.config.pools.get(id) else { continue };
            let old_pools: Vec<_> =
                old_ids.into_iter().filter_map(|id| self.before.config.pools.get(id)).collect();
            if pool.expects_one() || old_pools.iter().any(|old| old.expects_one()) {
                continue;
            }

            for region in pool.regions() {
                if old_pools.iter().any(|old| is_known_to_work(&self.before, old, region))
                    && self.fails_after_change(observed, pool, region)
                {
                    lost.push(format!("{region} in pool {}", pool.id));
                }
            }
        }
        lost
    }

    /// Returns the pools that working names use after the change, each with the pools to compare it with: itself and,
    /// if it is new or renamed, the removed pools that its names used before.
    fn predecessors_of_pools_in_use(&self) -> BTreeMap<&PoolId, BTreeSet<&PoolId>> {
        let old_config = &self.before.config;
        let new_config = &self.next.config;

        let mut in_use: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for dependent in &self.dependents {
            for id in dependent.new.pools(new_config) {
                let predecessors = in_use.entry(id).or_default();
                predecessors.insert(id);
                if !old_config.pools.contains_key(id) {
                    let used = dependent.old.pools(old_config);
                    predecessors.extend(used.filter(|old| !new_config.pools.contains_key(*old)));
                }
            }
        }
        in_use
    }

    /// Returns whether a region of a pool has a changed endpoint, and only endpoints that fail.
    fn fails_after_change(&self, observed: &Observed, pool: &Pool, region: &RegionId) -> bool {
        let mut is_changed = false;
        for endpoint in pool.endpoints.iter().filter(|endpoint| endpoint.region == *region) {
            match observed.endpoints.get(&endpoint.id) {
                Some(Service::Failing) => is_changed = true,
                None if !self.before.health.is_up(&endpoint.id) => {}
                _ => return false,
            }
        }
        is_changed
    }

    /// Returns brief probes of the current endpoints of the failing names that have no verdicts yet.
    fn unproven_endpoints(&self, failing: &[FailingName]) -> Vec<Subject> {
        let pools: BTreeSet<&PoolId> =
            failing.iter().filter_map(|name| name.unproven_pool.as_ref()).collect();
        let mut subjects = Vec::new();
        for pool in pools.into_iter().filter_map(|id| self.before.config.pools.get(id)) {
            for endpoint in &pool.endpoints {
                subjects.extend(Subject::for_endpoint(&self.before, pool, endpoint));
            }
        }
        subjects.iter_mut().for_each(|subject| subject.job.is_brief = true);
        sample::split(subjects).0
    }
}

/// Returns whether a region of a pool is up, and not only because its endpoints have no verdicts yet.
fn is_known_to_work(state: &State, pool: &Pool, region: &RegionId) -> bool {
    let mut endpoints = pool.endpoints.iter().filter(|endpoint| endpoint.region == *region);
    state.site(pool, region).is_up() && endpoints.any(|endpoint| is_proven(state, pool, endpoint))
}

/// Returns whether an endpoint has passed its probes, or gets none.
fn is_proven(state: &State, pool: &Pool, endpoint: &Endpoint) -> bool {
    match state.health.agreed.get(&endpoint.id) {
        Some(health) => health.up,
        None => !state.is_probed(pool, endpoint) || state.is_probe_paused(&endpoint.id),
    }
}

fn unresolved_endpoints(
    before: &State,
    put: &PutConfig,
    lookups: &Lookups,
) -> BTreeMap<EndpointId, String> {
    let mut unresolved = BTreeMap::new();
    if lookups.failures.is_empty() {
        return unresolved;
    }
    let after = before.with_hosts_of(&put.config);
    for (_, endpoint) in put.config.endpoints() {
        if let Some((name, failure)) = lookups.failure_of(&after, endpoint)
            && failure.is_certain
        {
            let reason = format!("{name} does not resolve: {}", failure.reason);
            unresolved.insert(endpoint.id.clone(), reason);
        }
    }
    unresolved
}

impl ProbeFirst {
    /// Probes the new and changed endpoints of a configuration, and finds the working names that it would break.
    pub(crate) async fn examine(
        &self,
        proposed: Proposed,
        caller: &Principal,
        turn: &mut Option<PreviewTurn>,
    ) -> Result<Findings> {
        let mode = proposed.mode;
        let Some(mut plan) = run_low_priority(FAILED, move || Plan::new(proposed)).await? else {
            return Ok(Findings::default());
        };
        log(&plan.sample, caller, mode);
        let sample = std::mem::take(&mut plan.sample);
        let mut round = self.run_round(&plan.next, caller, sample, turn).await?;
        // An operator may have drained a region during the probes.
        let now = self.context.cluster.state();
        (plan.next.overrides, plan.next.drills) =
            (Arc::clone(&now.overrides), Arc::clone(&now.drills));
        let judge = move || {
            count_missing_routes(&plan.before, &mut round);
            let observed = plan.observed(&round);
            let failing = plan.failing_names(&observed);
            let unproven =
                if mode == Mode::Preview { Vec::new() } else { plan.unproven_endpoints(&failing) };
            (plan, round, observed, failing, unproven)
        };
        let (plan, round, observed, mut failing, unproven) =
            run_low_priority(FAILED, judge).await?;
        // Right after an apply, only a probe of the current endpoints shows whether a name works.
        let current = self.run_round(&plan.before, caller, unproven, turn).await?;
        let passed =
            current.probed.iter().filter(|probed| probed.verdict(&plan.before) == Some(true));
        let proven: BTreeSet<&PoolId> = passed.map(|probed| &probed.subject.pool).collect();
        failing.retain(|name| name.unproven_pool.as_ref().is_none_or(|pool| proven.contains(pool)));
        Ok(Findings::new(&plan, round, &observed, failing))
    }
}

/// Logs who has the nodes probe which addresses. Previews and refused changes are not in the audit trail.
fn log(sample: &[Subject], caller: &Principal, mode: Mode) {
    if sample.is_empty() {
        return;
    }
    let targets = sample.iter().flat_map(|subject| &subject.job.targets);
    let addresses: BTreeSet<String> = targets.map(|target| target.address.to_string()).collect();
    let addresses = Vec::from_iter(addresses).join(" ");
    let (actor, preview) = (caller.name.as_str(), mode == Mode::ProbingPreview);
    tracing::info!(actor, preview, addresses, "probing the endpoints of a new configuration");
}
