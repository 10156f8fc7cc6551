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

        let mut unexplained = pools_in_use(state);
        let mut suspects = Vec::new();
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
            for apex in &change.secondary_zones {
                if awaits_first_transfer(state, apex) {
                    symptoms.push(Symptom::ZoneEmpty(apex.clone()));
                }
            }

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
        let (newest, _) = endpoints
            .filter_map(|endpoint| self.override_for(pool, endpoint))
            .filter(|(entry, _)| entry.kind != OverrideKind::ForceUp)
            .max_by_key(|(entry, _)| entry.changed)?;

        // The override is no suspect if the pool's last failure began long after it.
        let health =
            pool.endpoints.iter().filter_map(|endpoint| self.health.agreed.get(&endpoint.id));
        let onset_ms = health.filter(|health| !health.up).map(|health| health.since_ms).max();
        let is_timely = onset_ms.unwrap_or(0).saturating_sub(newest.since_ms) <= SUSPECT_ONSET_MS;
        let is_recent = now_ms.saturating_sub(newest.since_ms) <= SUSPECT_MS;
        if !is_timely || !is_recent || !self.is_traffic_change(newest.changed) {
            return None;
        }

        Some(Suspect {
            revision: newest.changed,
            at_ms: newest.since_ms,
            actor: newest.owner.clone(),
            reason: newest.reason.clone(),
            way_back: RevertTarget::Undo(newest.changed),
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

/// Returns whether a secondary zone has no records, and has never been transferred.
fn awaits_first_transfer(state: &State, apex: &DnsName) -> bool {
    let Some(secondary) = state.secondary_zones.get(apex) else { return false };
    secondary.transferred_ms == 0 && secondary.zone.is_none()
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

/// Returns the regions of a pool in which enough endpoints pass.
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

    /// Returns whether an endpoint has no current failure that began early enough to be due to the change.
    fn passes(&self, id: &EndpointId) -> bool {
        self.failed_at(id).is_none()
    }

    /// Returns whether an endpoint passed its health checks at the time of the change.
    fn passed_before(&self, id: &EndpointId) -> bool {
        if let Some(passed) = self.passed.get(id) {
            return *passed;
        }
        self.failing.get(id).is_none_or(|since_ms| *since_ms >= self.at_ms)
    }

    /// Returns the endpoints of the old pool that would pass their health checks now.
    fn would_pass<'p>(
        &self,
        before: &'p MonitoredPool,
        now: &MonitoredPool,
    ) -> BTreeSet<&'p EndpointId> {
        // Find the servers that are still probed in the same way, in the old pool as it is today or in the new pool.
        let same_id = MonitoredPool::new(&self.state.config, &before.pool.id);
        let alike = same_id.iter().chain([now]).filter(|pool| before.has_checks_of(pool));
        let probed: BTreeMap<_, &EndpointId> = alike
            .flat_map(|pool| &pool.pool.endpoints)
            .map(|endpoint| (server(endpoint), &endpoint.id))
            .collect();

        let mut passing = BTreeSet::new();
        for endpoint in &before.pool.endpoints {
            let would_pass = match probed.get(&server(endpoint)) {
                Some(id) => self.passes(id),
                None => self.passed_before(&endpoint.id),
            };
            if would_pass {
                passing.insert(&endpoint.id);
            }
        }
        passing
    }

    /// Returns the endpoints that have failed since the change, and whose server or checks are new.
    fn new_failures(&self, before: &MonitoredPool, now: &MonitoredPool) -> Vec<EndpointId> {
        let has_same_checks = before.has_checks_of(now);
        let old_servers: BTreeSet<_> = before.pool.endpoints.iter().map(server).collect();

        let mut failed = Vec::new();
        for endpoint in &now.pool.endpoints {
            if self.failed_at(&endpoint.id).is_none_or(|since_ms| since_ms < self.at_ms) {
                continue;
            }
            if !has_same_checks || !old_servers.contains(&server(endpoint)) {
                failed.push(endpoint.id.clone());
            }
        }
        failed
    }

    /// Returns how the clients of a switch are worse off than with their old pool, or `None` if they are not.
    fn symptom(&self, Switch { before, after, names }: &Switch) -> Option<Symptom> {
        let config = &self.state.config;
        let now = MonitoredPool::new(config, after)?;
        let passing =
            now.pool.endpoints.iter().filter(|endpoint| self.passes(&endpoint.id)).count();
        if passing == now.pool.endpoints.len() {
            return None;
        }

        // A later change may have moved all of these names away again.
        let mut current_names = names.iter().filter_map(|name| config.names.get(name));
        if !names.is_empty() && !current_names.any(|name| name.uses_pool(after)) {
            return None;
        }

        // Static records have no health, so only a pool that is entirely down counts as worse.
        let up = healthy_regions(&now.pool, |endpoint| self.passes(&endpoint.id));
        let Some(before) = before else {
            return up.is_empty().then(|| Symptom::PoolDown(after.clone()));
        };

        let would_pass = self.would_pass(before, &now);
        let is_braked = self.state.brakes.since(after).is_some() && !would_pass.is_empty();
        let failed = self.new_failures(before, &now);
        if !failed.is_empty() && (is_braked || passing < would_pass.len()) {
            return Some(Symptom::EndpointsFail(after.clone(), failed));
        }

        let would_be_up =
            healthy_regions(&before.pool, |endpoint| would_pass.contains(&endpoint.id));
        if up.is_empty() && !would_be_up.is_empty() {
            return Some(Symptom::PoolDown(after.clone()));
        }

        // A region that the new pool lacks is not down.
        let regions = now.pool.regions();
        let lost = would_be_up.into_iter().filter(|id| regions.contains(id) && !up.contains(id));
        let lost: Vec<RegionId> = lost.cloned().collect();
        (!lost.is_empty()).then(|| Symptom::RegionsDown(after.clone(), lost))
    }
}
