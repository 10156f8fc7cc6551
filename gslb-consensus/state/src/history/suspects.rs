//! Finds the recent changes after which answers got worse.
//!
//! A configuration is a suspect only if its predecessor would do better now. The comparison uses the current health of
//! endpoints that are still probed in the same way, and the last health before the change for all other endpoints. An
//! outage that the previous configuration would have had too is therefore never attributed to a change.

use super::AppliedConfig;
use super::recent::{MonitoredPool, RecentChanges, Switch};
use super::revert::RevertTarget;
use crate::{OverrideKind, Revision, State};
use gslb_model::limits::{SUSPECT_MS, SUSPECT_ONSET_MS};
use gslb_model::{DnsName, Endpoint, EndpointId, EndpointMonitor, Pool, PoolId, RegionId};
use std::collections::{BTreeMap, BTreeSet};

/// A recent change, and the ways in which answers got worse after it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Suspect {
    pub revision: Revision,
    pub at_ms: u64,
    pub actor: String,
    pub reason: String,
    /// The command that reverts the change.
    pub way_back: RevertTarget,
    /// Never empty.
    pub symptoms: Vec<Symptom>,
}

/// A way in which answers got worse.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Symptom {
    /// New or changed endpoints of a pool fail their health checks.
    EndpointsFail(PoolId, Vec<EndpointId>),
    /// Some regions of a pool have too few endpoints that pass their health checks.
    RegionsDown(PoolId, Vec<RegionId>),
    /// No region of a pool is up.
    PoolDown(PoolId),
    /// A zone became a secondary zone and has no records, so its queries get SERVFAIL.
    ZoneEmpty(DnsName),
}

impl Symptom {
    pub fn pool(&self) -> Option<&PoolId> {
        match self {
            Self::EndpointsFail(pool, _) | Self::RegionsDown(pool, _) | Self::PoolDown(pool) => {
                Some(pool)
            }
            Self::ZoneEmpty(_) => None,
        }
    }
}

impl RecentChanges {
    /// Returns the recent configurations after which answers got worse, newest first. Each pool is attributed to at
    /// most one of them.
    pub fn suspects(&mut self, state: &State, now_ms: u64) -> Vec<Suspect> {
        let failing = failing_since(state);
        if failing.is_empty() && state.secondary_zones.values().all(|zone| zone.zone.is_some()) {
            return Vec::new();
        }
        self.update(state, now_ms);
        let (mut unexplained, mut suspects) = (pools_in_use(state), Vec::new());
        for applied in state.applied.iter().rev().filter(|applied| is_candidate(state, applied)) {
            let Some(change) = self.get(applied.revision) else { continue };
            let evidence = Evidence::new(state, applied, &failing);
            let mut symptoms = Vec::new();
            for switch in &change.switches {
                if let Some(symptom) = evidence.symptom(switch)
                    && unexplained.remove(&switch.after)
                {
                    symptoms.push(symptom);
                }
            }
            let is_empty = |apex: &&DnsName| {
                state
                    .secondary_zones
                    .get(*apex)
                    .is_some_and(|zone| zone.transferred_ms == 0 && zone.zone.is_none())
            };
            symptoms.extend(
                change.secondary_zones.iter().filter(is_empty).cloned().map(Symptom::ZoneEmpty),
            );
            if !symptoms.is_empty() {
                suspects.push(Suspect {
                    revision: applied.revision,
                    at_ms: applied.at_ms,
                    actor: applied.actor.clone(),
                    reason: applied.reason.clone(),
                    way_back: self.way_back(state, applied.revision),
                    symptoms,
                });
            }
        }
        suspects
    }
}

impl State {
    /// Returns the newest recent drain or forced state that keeps a healthy region of a pool out of service. The pool
    /// must have no region up.
    pub fn suspect_override(&self, id: &PoolId, now_ms: u64) -> Option<Suspect> {
        let pool = self.config.pools.get(id)?;
        let healthy = healthy_regions(pool, |endpoint| self.health.is_up(&endpoint.id));
        let endpoints = pool.endpoints.iter().filter(|endpoint| healthy.contains(&endpoint.region));
        let (set, _) = endpoints
            .filter_map(|endpoint| self.override_for(pool, endpoint))
            .filter(|(set, _)| set.kind != OverrideKind::ForceUp)
            .max_by_key(|(set, _)| set.changed)?;
        let health =
            pool.endpoints.iter().filter_map(|endpoint| self.health.agreed.get(&endpoint.id));
        let onset_ms = health.filter(|health| !health.up).map(|health| health.since_ms).max();
        let is_timely = onset_ms.unwrap_or(0).saturating_sub(set.since_ms) <= SUSPECT_ONSET_MS
            && now_ms.saturating_sub(set.since_ms) <= SUSPECT_MS;
        (is_timely && self.is_traffic_change(set.changed)).then(|| Suspect {
            revision: set.changed,
            at_ms: set.since_ms,
            actor: set.owner.clone(),
            reason: set.reason.clone(),
            way_back: RevertTarget::Undo(set.changed),
            symptoms: vec![Symptom::PoolDown(id.clone())],
        })
    }
}

/// Returns whether a change is still in effect, and is not itself the way back from a change of the last minutes.
fn is_candidate(state: &State, applied: &AppliedConfig) -> bool {
    let previous = state.applied.at(state.applied.before(applied.revision));
    let is_prompt = previous
        .is_some_and(|previous| applied.at_ms.saturating_sub(previous.at_ms) <= SUSPECT_ONSET_MS);
    let is_correction = applied.past.is_some() && is_prompt;
    !is_correction && state.applied.undone_by(applied.revision).is_none()
}

/// Returns the pools that steered names use, directly or as a fallback.
fn pools_in_use(state: &State) -> BTreeSet<&PoolId> {
    let fallbacks = state.config.policies.values().filter_map(|policy| policy.all_down.pool());
    state.config.names.values().flat_map(|name| name.pool_ids()).chain(fallbacks).collect()
}

/// Returns the endpoints that fail their health checks, each with the start of its failure in ms of cluster time.
fn failing_since(state: &State) -> BTreeMap<&EndpointId, u64> {
    let down = state.health.agreed.iter();
    let down = down.filter(|(id, health)| !health.up && !state.awaiting_verdict.contains(id));
    let held = state.brakes.pools.iter().flat_map(|(pool, brake)| {
        state.held_by_brake(pool).into_iter().map(move |id| (id, brake.since_ms))
    });
    down.map(|(id, health)| (id, health.since_ms)).chain(held).collect()
}

fn healthy_regions(pool: &Pool, passes: impl Fn(&Endpoint) -> bool) -> BTreeSet<&RegionId> {
    let regions = pool.endpoints_by_region().into_iter().filter(|(_, endpoints)| {
        let passing = endpoints.iter().filter(|endpoint| passes(endpoint)).count();
        passing >= pool.required_endpoints(endpoints.len())
    });
    regions.map(|(region, _)| region).collect()
}

/// Returns a key that identifies the server behind an endpoint, regardless of the endpoint's ID. The key includes
/// the endpoint's own monitor, because the result of another monitor is no evidence.
fn server(endpoint: &Endpoint) -> (String, Option<String>, EndpointMonitor) {
    let probe = endpoint.probe.as_ref().map(ToString::to_string);
    (endpoint.target.to_string(), probe, endpoint.monitor.clone())
}

/// The health of the endpoints before and after one change.
struct Evidence<'s> {
    state: &'s State,
    at_ms: u64,
    failing: &'s BTreeMap<&'s EndpointId, u64>,
    /// For each endpoint with a transition before the change, whether it passed its health checks at the change.
    passed: BTreeMap<&'s EndpointId, bool>,
}

impl<'s> Evidence<'s> {
    fn new(
        state: &'s State,
        applied: &AppliedConfig,
        failing: &'s BTreeMap<&'s EndpointId, u64>,
    ) -> Self {
        let mut passed = BTreeMap::new();
        let transitions = state.health_transitions.newest();
        for transition in transitions.filter(|transition| transition.index < applied.revision.index)
        {
            passed.entry(&transition.endpoint).or_insert(transition.up && !transition.is_held());
        }
        Self { state, at_ms: applied.at_ms, failing, passed }
    }

    /// Returns the start of an endpoint's current failure, unless the failure began too late to be due to the change.
    fn failed_at(&self, id: &EndpointId) -> Option<u64> {
        let since_ms = self.failing.get(id).copied();
        since_ms.filter(|since_ms| since_ms.saturating_sub(self.at_ms) <= SUSPECT_ONSET_MS)
    }

    fn passed_before(&self, id: &EndpointId) -> bool {
        let is_newer = |since_ms: &u64| *since_ms >= self.at_ms;
        self.passed.get(id).copied().unwrap_or_else(|| self.failing.get(id).is_none_or(is_newer))
    }

    /// Returns the endpoints of the old pool that would pass their health checks now.
    fn would_pass<'p>(
        &self,
        before: &'p MonitoredPool,
        now: &MonitoredPool,
    ) -> BTreeSet<&'p EndpointId> {
        let same_id = MonitoredPool::new(&self.state.config, &before.pool.id);
        let alike = same_id.iter().chain([now]).filter(|pool| before.has_checks_of(pool));
        let probed: BTreeMap<_, &EndpointId> = alike
            .flat_map(|pool| &pool.pool.endpoints)
            .map(|endpoint| (server(endpoint), &endpoint.id))
            .collect();
        let passes = |endpoint: &&Endpoint| match probed.get(&server(endpoint)) {
            Some(id) => self.failed_at(id).is_none(),
            None => self.passed_before(&endpoint.id),
        };
        before.pool.endpoints.iter().filter(passes).map(|endpoint| &endpoint.id).collect()
    }

    /// Returns how the clients of a switch are worse off than with their old pool, or `None` if they are not.
    fn symptom(&self, Switch { before, after, names }: &Switch) -> Option<Symptom> {
        let config = &self.state.config;
        let now = MonitoredPool::new(config, after)?;
        let passes = |endpoint: &Endpoint| self.failed_at(&endpoint.id).is_none();
        let passing = now.pool.endpoints.iter().filter(|endpoint| passes(endpoint)).count();
        let uses_pool =
            |name: &DnsName| config.names.get(name).is_some_and(|name| name.uses_pool(after));
        if passing == now.pool.endpoints.len() || !(names.is_empty() || names.iter().any(uses_pool))
        {
            return None;
        }
        let Some(before) = before else {
            let is_down = healthy_regions(&now.pool, passes).is_empty();
            return is_down.then(|| Symptom::PoolDown(after.clone()));
        };
        let would_pass = self.would_pass(before, &now);
        let is_held = self.state.brakes.since(after).is_some() && !would_pass.is_empty();
        let has_same_checks = before.has_checks_of(&now);
        let unchanged: BTreeSet<_> = before.pool.endpoints.iter().map(server).collect();
        let failed = now.pool.endpoints.iter().filter(|endpoint| {
            self.failed_at(&endpoint.id).is_some_and(|since_ms| since_ms >= self.at_ms)
                && !(has_same_checks && unchanged.contains(&server(endpoint)))
        });
        let failed: Vec<EndpointId> = failed.map(|endpoint| endpoint.id.clone()).collect();
        if !failed.is_empty() && (is_held || passing < would_pass.len()) {
            return Some(Symptom::EndpointsFail(after.clone(), failed));
        }
        let would_be_up =
            healthy_regions(&before.pool, |endpoint| would_pass.contains(&endpoint.id));
        let (up, regions) = (healthy_regions(&now.pool, passes), now.pool.regions());
        if up.is_empty() && !would_be_up.is_empty() {
            return Some(Symptom::PoolDown(after.clone()));
        }
        let lost = would_be_up.into_iter().filter(|id| regions.contains(id) && !up.contains(id));
        let lost: Vec<RegionId> = lost.cloned().collect();
        (!lost.is_empty()).then(|| Symptom::RegionsDown(after.clone(), lost))
    }
}
