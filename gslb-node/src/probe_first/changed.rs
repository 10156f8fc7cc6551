//! Finds the endpoints and fallback addresses whose probes a configuration adds or changes.

use crate::probe::{Job, Rule, Target, targets_of};
use gslb_model::document::{has_secrets, without_secrets};
use gslb_model::{
    AllDown, Check, Config, Endpoint, EndpointId, Fallback, Monitor, MonitorId, Pool, PoolId,
    differing,
};
use gslb_state::State;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

/// An endpoint or a fallback address, with the probes that check it.
#[derive(Clone, Debug)]
pub(super) struct Subject {
    pub(super) pool: PoolId,
    /// For a fallback address, a copy of the first endpoint that uses the pool's monitor, with that address.
    pub(super) endpoint: Endpoint,
    pub(super) is_fallback: bool,
    pub(super) job: Job,
}

impl Subject {
    /// Returns the subject for an endpoint, or `None` if the endpoint is not probed or has no known address.
    pub(super) fn for_endpoint(state: &State, pool: &Pool, endpoint: &Endpoint) -> Option<Self> {
        let monitor = Arc::clone(probing_monitor(state, pool, endpoint)?);
        let targets = targets_of(state, endpoint, &monitor);
        if targets.is_empty() || state.is_probe_paused(&endpoint.id) {
            return None;
        }
        let job = Job { monitor, targets, is_brief: false, lacks_secrets: false };
        Some(Self { pool: pool.id.clone(), endpoint: endpoint.clone(), is_fallback: false, job })
    }

    /// Returns the subject for a fallback address, or `None` if the pool's monitor does not check the served address.
    fn for_fallback(state: &State, pool: &Pool, address: IpAddr) -> Option<Self> {
        let first = pool.endpoints.iter().find(|endpoint| endpoint.monitor.is_inherited());
        let first = first.filter(|endpoint| endpoint.probe.is_none())?;
        let monitor = Arc::clone(probing_monitor(state, pool, first)?);
        let endpoint = Endpoint { target: gslb_model::Target::Address(address), ..first.clone() };
        let leaves = state.config.leaves(&monitor);
        let checks_service = |leaf: &&Arc<Monitor>| {
            !leaf.invert && !matches!(leaf.check, Check::Balancer(_) | Check::Agent(_))
        };
        if monitor.invert || !leaves.iter().all(checks_service) {
            return None;
        }
        let target = |leaf: &Arc<Monitor>| Target::for_endpoint(state, &endpoint, leaf);
        let targets = leaves.into_iter().filter_map(target).collect();
        let mut job = Job { monitor, targets, is_brief: false, lacks_secrets: false };
        // The regular probes never reach a fallback address, so nobody has approved it for secret headers.
        remove_secrets(&mut job, |_| true);
        Some(Self { pool: pool.id.clone(), endpoint, is_fallback: true, job })
    }

    /// Removes the stored secret headers from the probes of addresses that do not receive them in `before`.
    pub(super) fn keep_stored_secrets(&mut self, before: &State) {
        let old = committed_job(before, &self.endpoint.id).map(|job| job.targets);
        let old = old.unwrap_or_default();
        remove_secrets(&mut self.job, |new| {
            let stored = before.config.monitors.get(&new.monitor.id);
            let receives = |old: &Target| {
                old.monitor.id == new.monitor.id
                    && has_secrets(&old.monitor)
                    && (old.address, &old.host) == (new.address, &new.host)
            };
            stored.is_some_and(|monitor| has_secrets(monitor)) && !old.iter().any(receives)
        });
    }
}

fn remove_secrets(job: &mut Job, applies: impl Fn(&Target) -> bool) {
    for target in &mut job.targets {
        if has_secrets(&target.monitor) && applies(target) {
            target.monitor = Arc::new(without_secrets(&target.monitor));
            job.lacks_secrets = true;
        }
    }
}

fn probing_monitor<'s>(
    state: &'s State,
    pool: &Pool,
    endpoint: &Endpoint,
) -> Option<&'s Arc<Monitor>> {
    state.config.monitor_of(pool, endpoint).filter(|_| state.is_probed(pool, endpoint))
}

fn committed_job(before: &State, id: &EndpointId) -> Option<Job> {
    let (pool, endpoint) = before.config.endpoint(id)?;
    Some(Subject::for_endpoint(before, pool, endpoint)?.job)
}

/// Returns the pools of `next` whose probes may differ from those in `before`. Compares no single endpoints.
pub(super) fn touched_pools(before: &State, next: &Config) -> BTreeSet<PoolId> {
    let old = &*before.config;
    let mut touched: BTreeSet<PoolId> =
        differing(&old.pools, &next.pools).into_iter().cloned().collect();
    let monitors: BTreeSet<&MonitorId> =
        differing(&old.monitors, &next.monitors).into_iter().collect();
    let has_other_monitor = |pool: &Pool| {
        !monitors.is_empty()
            && next.monitors_in(pool).any(|monitor| {
                next.leaves(monitor)
                    .into_iter()
                    .chain([monitor])
                    .any(|it| monitors.contains(&it.id))
            })
    };
    // The addresses of a host name in the cluster's own zones change with the records of that name.
    let has_other_probe = |endpoint: &Endpoint| match endpoint.probe_target() {
        _ if before.secrets_withheld.contains(&endpoint.id) => true,
        gslb_model::Target::Alias(host) => {
            before.host_name(&host) != before.host_name_in(next, &host)
        }
        gslb_model::Target::Address(_) => false,
    };
    for pool in next.pools.values() {
        if has_other_monitor(pool) || pool.endpoints.iter().any(has_other_probe) {
            touched.insert(pool.id.clone());
        }
    }
    touched.retain(|id| next.pools.contains_key(id));
    touched
}

/// Returns the endpoints of the given pools whose verdict in `before`, if any, does not apply in `next`.
pub(super) fn changed_endpoints(
    before: &State,
    next: &State,
    pools: &BTreeSet<PoolId>,
) -> Vec<Subject> {
    let mut changed = Vec::new();
    for pool in pools.iter().filter_map(|id| next.config.pools.get(id)) {
        // An endpoint that still follows its previous host name has no new address to probe.
        let own = pool.endpoints.iter().filter(|it| !next.previous_targets.contains_key(&it.id));
        let subjects = own.filter_map(|endpoint| Subject::for_endpoint(next, pool, endpoint));
        changed.extend(subjects.filter(|new| {
            // With `expect = "one"`, a server is up without passing, and the first server that passes leads.
            let old = before.config.endpoint(&new.endpoint.id);
            old.is_some_and(|(old_pool, _)| old_pool.expects_one() != pool.expects_one())
                || committed_job(before, &new.endpoint.id).is_none_or(|old| !covers(&old, &new.job))
        }));
    }
    changed
}

/// Returns whether an endpoint that passes the probes of `old` also passes those of `new`.
fn covers(old: &Job, new: &Job) -> bool {
    let is_same = |(old, new): (&Target, &Target)| {
        old.has_same_check(new)
            && old.host == new.host
            && old.timeout() <= new.timeout()
            && old.monitor.allow.is_subset(&new.monitor.allow)
    };
    Rule::from_monitor(&old.monitor) == Rule::from_monitor(&new.monitor)
        && old.targets.len() == new.targets.len()
        && old.targets.iter().zip(&new.targets).all(is_same)
}

/// Returns the fixed fallback addresses that `next` adds, each with the pool that it stands in for.
pub(super) fn new_fallbacks(old: &Config, next: &Config) -> BTreeSet<(PoolId, IpAddr)> {
    &fallback_addresses(next) - &fallback_addresses(old)
}

fn fallback_addresses(config: &Config) -> BTreeSet<(PoolId, IpAddr)> {
    let addresses_of = |all_down: &AllDown| match all_down {
        AllDown::Fallback(Fallback::Addresses(addresses)) => addresses.clone(),
        _ => Vec::new(),
    };
    let mut found = BTreeSet::new();
    if config.policies.values().all(|policy| addresses_of(&policy.all_down).is_empty()) {
        return found;
    }
    for (pool, policies) in config.names.index().iter() {
        let policies = policies.iter().filter_map(|id| config.policies.get(id));
        let addresses = policies.flat_map(|policy| addresses_of(&policy.all_down));
        found.extend(addresses.map(|address| (pool.clone(), address)));
    }
    found
}

/// Returns the subjects for those of the fallback addresses that the monitor of their pool can check.
pub(super) fn fallback_subjects(next: &State, new: &BTreeSet<(PoolId, IpAddr)>) -> Vec<Subject> {
    let subject = |(pool, address): &(PoolId, IpAddr)| {
        Subject::for_fallback(next, next.config.pools.get(pool)?, *address)
    };
    new.iter().filter_map(subject).collect()
}
