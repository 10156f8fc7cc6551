//! Decides, for each name and address family, whether a change leaves a working name with only failing endpoints.

use super::names::{Dependent, Source, pools_of};
use gslb_model::{
    AllDown, DnsName, Endpoint, EndpointId, Fallback, PolicyId, Pool, PoolId, SteeredName, Target,
};
use gslb_state::{EndpointState, State};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The record types of the two address families, in the order of [`ByFamily`].
const TYPES: [&str; 2] = ["A", "AAAA"];

/// A value for IPv4 and a value for IPv6.
type ByFamily<T> = [T; 2];

/// The service that an endpoint, a pool or a name gives to clients, from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Service {
    Absent,
    /// There are only host names without addresses, whose address families are unknown.
    Unresolved,
    Failing,
    /// The pool fails, and clients get its fallback.
    Fallback,
    /// No probe has a result.
    Unknown,
    Working,
}

impl Service {
    fn may_work(self) -> bool {
        self >= Self::Fallback
    }

    fn fails(self) -> bool {
        matches!(self, Self::Unresolved | Self::Failing)
    }
}

/// Results of probes and lookups that take precedence over the committed health.
#[derive(Clone, Debug, Default)]
pub(super) struct Observed {
    pub(super) endpoints: BTreeMap<EndpointId, Service>,
    pub(super) failed_fallbacks: BTreeSet<(PoolId, IpAddr)>,
}

/// A name that a change would leave with only failing endpoints.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FailingName {
    pub(super) name: DnsName,
    /// The record types whose answers would fail.
    pub(super) types: Vec<&'static str>,
    /// The name's pool and fallback pool after the change.
    pub(super) pools: Vec<PoolId>,
    /// The name's current pool, if that pool has no verdicts yet and may be failing already.
    pub(super) unproven_pool: Option<PoolId>,
}

/// Computes the service of names in one state.
pub(super) struct Judge<'s> {
    state: &'s State,
    observed: &'s Observed,
    /// The service of steered names, by pool, policy and whether host names are resolved to addresses.
    known: BTreeMap<(PoolId, Option<PolicyId>, bool), ByFamily<Service>>,
    /// Cached, because thousands of names may share one large pool.
    pools: BTreeMap<PoolId, PoolFacts>,
}

#[derive(Clone, Copy, Default)]
struct PoolFacts {
    has_aliases: bool,
    has_failures: bool,
    /// The address families of the endpoints whose addresses are known.
    families: ByFamily<bool>,
}

impl<'s> Judge<'s> {
    pub(super) fn new(state: &'s State, observed: &'s Observed) -> Self {
        Self { state, observed, known: BTreeMap::new(), pools: BTreeMap::new() }
    }

    /// Returns whether a name works, or may work, in some address family.
    pub(super) fn may_work(&mut self, source: &Source) -> bool {
        self.source(source).into_iter().any(Service::may_work)
    }

    /// Returns whether a pool is left without a working region.
    pub(super) fn is_down(&self, pool: &Pool) -> bool {
        !self.pool(pool, false).into_iter().any(Service::may_work)
    }

    fn source(&mut self, source: &Source) -> ByFamily<Service> {
        match source {
            Source::Steered(name) => self.name(name),
            Source::Fixed(families) => [families.v4, families.v6]
                .map(|has| if has { Service::Working } else { Service::Absent }),
        }
    }

    fn name(&mut self, name: &SteeredName) -> ByFamily<Service> {
        let config = &*self.state.config;
        let Some(pool) = config.pools.get(&name.pool) else { return [Service::Absent; 2] };
        let resolves =
            self.facts(&pool.id).has_aliases && config.resolves_aliases(&name.name, pool);
        let key = (name.pool.clone(), name.policy.clone(), resolves);
        if let Some(known) = self.known.get(&key) {
            return *known;
        }
        let mut services = self.pool(pool, resolves);
        let is_down = self.is_taken_out(pool) || !services.into_iter().any(Service::may_work);
        if let Some(fallback) = self.fallback(name, resolves).filter(|_| is_down) {
            for (service, fallback) in services.iter_mut().zip(fallback) {
                if *service != Service::Absent && fallback != Service::Absent {
                    *service = fallback.min(Service::Fallback);
                }
            }
        }
        self.known.insert(key, services);
        services
    }

    fn fallback(&self, name: &SteeredName, resolves: bool) -> Option<ByFamily<Service>> {
        let config = &*self.state.config;
        let AllDown::Fallback(fallback) = &config.policies.get(name.policy.as_ref()?)?.all_down
        else {
            return None;
        };
        let addresses = match fallback {
            Fallback::Pool(id) => return Some(self.pool(config.pools.get(id)?, resolves)),
            Fallback::Addresses(addresses) => addresses,
        };
        let service = |address: &IpAddr| {
            let has_failed =
                self.observed.failed_fallbacks.contains(&(name.pool.clone(), *address));
            if has_failed { Service::Failing } else { Service::Working }
        };
        Some([true, false].map(|is_ipv4| {
            let of_family = addresses.iter().filter(|address| address.is_ipv4() == is_ipv4);
            of_family.map(service).max().unwrap_or(Service::Absent)
        }))
    }

    /// Returns the service of a pool's best endpoints. `resolves` is whether host names are resolved to addresses.
    fn pool(&self, pool: &Pool, resolves: bool) -> ByFamily<Service> {
        // If operators have taken out all endpoints, clients still get the healthy ones.
        let serves_all = self.is_taken_out(pool);
        let held: BTreeSet<&EndpointId> = self.state.held_by_brake(&pool.id).into_iter().collect();
        let service = |endpoint: &Endpoint| match self.observed.endpoints.get(&endpoint.id) {
            _ if !serves_all && self.is_out(pool, endpoint) => Service::Absent,
            Some(service) => *service,
            None if held.contains(&endpoint.id) => Service::Failing,
            None => self.committed(pool, endpoint),
        };
        let regions = self.state.regions_if(pool, |endpoint| service(endpoint).may_work());
        let mut best = [Service::Absent; 2];
        for endpoint in &pool.endpoints {
            let is_region_up = regions.get(&endpoint.region).is_some_and(|region| region.is_up());
            let (service, families) = match (service(endpoint), self.families(endpoint, resolves)) {
                (service, _) if service.may_work() && !is_region_up => continue,
                (Service::Failing, None) => (Service::Unresolved, [true; 2]),
                (service, None) => (service.min(Service::Unknown), [true; 2]),
                (service, Some(families)) => (service, families),
            };
            for (best, _) in best.iter_mut().zip(families).filter(|(_, has)| *has) {
                *best = (*best).max(service);
            }
        }
        best
    }

    fn committed(&self, pool: &Pool, endpoint: &Endpoint) -> Service {
        let (state, id) = (self.state, &endpoint.id);
        match state.health.agreed.get(id) {
            _ if state.awaiting_verdict.contains(id) => Service::Unknown,
            Some(health) if !health.up => Service::Failing,
            None if state.is_probed(pool, endpoint) && !state.is_probe_paused(id) => {
                Service::Unknown
            }
            _ => Service::Working,
        }
    }

    /// Returns the address families that an endpoint serves, or `None` if its host name has no addresses.
    fn families(&self, endpoint: &Endpoint, resolves: bool) -> Option<ByFamily<bool>> {
        let addresses = match &self.state.followed(endpoint).target {
            Target::Address(address) => vec![*address],
            Target::Alias(_) if !resolves => return Some([true; 2]),
            Target::Alias(host) => self.state.addresses_of(host).filter(|all| !all.is_empty())?,
        };
        Some([addresses.iter().any(IpAddr::is_ipv4), addresses.iter().any(IpAddr::is_ipv6)])
    }

    fn is_out(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        self.state.endpoint_state(pool, endpoint).0 > EndpointState::Sick
    }

    fn is_taken_out(&self, pool: &Pool) -> bool {
        pool.endpoints.iter().all(|endpoint| self.is_out(pool, endpoint))
    }

    /// Returns the record types of a name that fail after the change, given its services `old` before the change.
    fn failing_types(&mut self, name: &SteeredName, old: ByFamily<Service>) -> Vec<&'static str> {
        let (new, has_failures) = (self.name(name), self.facts(&name.pool).has_failures);
        let fails = |((old, new), _): &((Service, Service), &str)| match new {
            Service::Failing => !old.fails(),
            Service::Unresolved => old.may_work(),
            Service::Fallback => *old > Service::Fallback && has_failures,
            Service::Absent | Service::Unknown | Service::Working => false,
        };
        old.into_iter().zip(new).zip(TYPES).filter(fails).map(|(_, name)| name).collect()
    }

    fn facts(&mut self, id: &PoolId) -> PoolFacts {
        if let Some(facts) = self.pools.get(id) {
            return *facts;
        }
        let facts = self.state.config.pools.get(id).map(|pool| PoolFacts {
            has_aliases: pool.families(None).alias,
            has_failures: self.pool(pool, false).into_iter().any(Service::fails),
            families: (pool.endpoints.iter())
                .filter_map(|endpoint| self.families(endpoint, true))
                .fold([false; 2], either),
        });
        *self.pools.entry(id.clone()).or_insert(facts.unwrap_or_default())
    }
}

fn either(one: ByFamily<bool>, other: ByFamily<bool>) -> ByFamily<bool> {
    [one[0] || other[0], one[1] || other[1]]
}

/// Returns the names that work in `before`, and that have only failing endpoints in an address family in `next`.
pub(super) fn failing_names(
    before: &State,
    next: &State,
    observed: &Observed,
    dependents: &[Dependent],
) -> Vec<FailingName> {
    let nothing = Observed::default();
    let (mut old_judge, mut new_judge) = (Judge::new(before, &nothing), Judge::new(next, observed));
    let mut failing = Vec::new();
    for Dependent { name, old: source, new } in dependents {
        let old = old_judge.source(source);
        let mut types = new_judge.failing_types(new, old);
        if types.is_empty() || !old.into_iter().any(Service::may_work) {
            continue;
        }
        // A CNAME fails for both types, although its target may have only one of them.
        let mut families = new_judge.facts(&new.pool).families;
        if let Source::Steered(steered) = source {
            families = either(families, old_judge.facts(&steered.pool).families);
        }
        if types == TYPES && families.contains(&true) {
            types =
                TYPES.into_iter().zip(families).filter(|(_, has)| *has).map(|(it, _)| it).collect();
        }
        let is_proven = old.contains(&Service::Working) || old.contains(&Service::Fallback);
        let unproven_pool = match source {
            Source::Steered(steered) if !is_proven => Some(steered.pool.clone()),
            _ => None,
        };
        let pools = pools_of(&next.config, new).cloned().collect();
        failing.push(FailingName { name: name.clone(), types, pools, unproven_pool });
    }
    failing
}
