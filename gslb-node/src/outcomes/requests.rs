//! The requests of each name and region, and whether their errors harm clients.
//!
//! A load balancer counts the requests of a pool, and cannot distinguish its names. Its requests therefore belong to
//! all names that send clients to it, and to no other name.

use super::balancers::{BalancerRate, BalancerRates};
use super::destinations::Destinations;
use super::error_period::{ErrorPeriod, Sources, total};
use super::rate::RequestRate;
use crate::capacity::balancer_errors::KnownFromRequests;
use gslb_model::{DnsName, EndpointId, PoolId, RegionId};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};

/// The present requests of all pools and names that have load balancer monitors.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Requests {
    pub(crate) regions: BTreeMap<PoolId, BTreeMap<RegionId, RegionRequests>>,
    /// The names that have requests, or had errors in the last 30 s.
    pub(crate) names: BTreeMap<DnsName, NameRequests>,
}

/// The requests of one pool in one region.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct RegionRequests {
    /// The sum over the load balancers to which some name sends clients.
    pub(crate) rate: RequestRate,
    pub(crate) errors: Option<ErrorPeriod>,
    pub(crate) balancers: BTreeMap<EndpointId, BalancerRequests>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct BalancerRequests {
    pub(crate) rate: RequestRate,
    /// Whether some name sends clients to the load balancer.
    pub(crate) has_clients: bool,
    pub(crate) has_errors: bool,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct NameRequests {
    pub(crate) rate: RequestRate,
    pub(crate) errors: Option<ErrorPeriod>,
    /// The pools and regions in which too many requests fail. Empty unless the name is harmed.
    pub(crate) harmed_in: BTreeSet<(PoolId, RegionId)>,
}

impl Requests {
    /// Returns the requests after new `rates` were measured, or the state has changed. `now_ms` is the cluster time.
    pub(crate) fn next(
        &self,
        state: &State,
        rates: &BalancerRates,
        destinations: &mut Destinations,
        now_ms: u64,
    ) -> Self {
        let measured = rates.keys().filter_map(|id| state.config.endpoint(id));
        let pools = measured.map(|(pool, _)| pool.id.clone()).collect();

        let mut next = Self::default();
        let mut with_clients = BTreeSet::new();
        for name in destinations.complete(state, pools) {
            let reached = destinations.of(name).into_iter();
            let sources: Sources<'_> = reached.filter_map(|id| rates.get_key_value(id)).collect();
            with_clients.extend(sources.keys().copied());

            let before = self.names.get(name).and_then(|before| before.errors.as_ref());
            let errors = ErrorPeriod::next(before, &sources, now_ms);
            let rate = total(&sources);
            if !rate.is_idle() || errors.is_some() {
                next.names.insert(name.clone(), NameRequests::new(state, rate, errors));
            }
        }

        for ((pool, region), balancers) in by_region(state, rates) {
            let before = self.region(pool, region).and_then(|before| before.errors.as_ref());
            let requests = RegionRequests::new(balancers, &with_clients, before, now_ms);
            next.regions.entry(pool.clone()).or_default().insert(region.clone(), requests);
        }
        next
    }

    pub(crate) fn region(&self, pool: &PoolId, region: &RegionId) -> Option<&RegionRequests> {
        self.regions.get(pool)?.get(region)
    }

    /// Returns the measurement of an endpoint, or `None` if no load balancer counts its requests.
    pub(crate) fn balancer(&self, state: &State, id: &EndpointId) -> Option<&BalancerRequests> {
        let (pool, endpoint) = state.config.endpoint(id)?;
        self.region(&pool.id, &endpoint.region)?.balancers.get(id)
    }

    /// Returns whether the load balancers that get clients in a region are read, and none of them has errors.
    pub(crate) fn errors_have_stopped(&self, pool: &PoolId, region: &RegionId) -> bool {
        let Some(requests) = self.region(pool, region) else { return false };
        let mut used =
            requests.balancers.values().filter(|balancer| balancer.has_clients).peekable();
        used.peek().is_some() && used.all(|balancer| !balancer.has_errors)
    }

    /// Returns the facts that the warnings about single load balancers must not repeat or contradict.
    pub(crate) fn known_errors(&self) -> KnownFromRequests {
        let mut known = KnownFromRequests::default();
        for (_, requests) in self.harmed() {
            known.reported.extend(requests.harmed_in.iter().cloned());
        }
        for requests in self.regions.values().flat_map(BTreeMap::values) {
            for (id, balancer) in &requests.balancers {
                let has_rate = balancer.rate.failed_ratio().is_some();
                if !(balancer.has_clients && balancer.has_errors && has_rate) {
                    known.harmless.insert(id.clone());
                }
            }
        }
        known
    }

    /// Returns the requests of the pools and names in `state`, which is a part of the measured state.
    pub(crate) fn within(&self, state: &State) -> Self {
        let mut part = self.clone();
        part.regions.retain(|pool, _| state.config.pools.contains_key(pool));
        part.names.retain(|name, _| state.config.names.contains_key(name));
        part
    }

    /// Returns the sum over all load balancers that get clients.
    pub(crate) fn total(&self) -> RequestRate {
        self.regions.values().flat_map(BTreeMap::values).map(|requests| requests.rate).sum()
    }

    /// Returns the names whose requests have failed for long enough.
    pub(crate) fn harmed(&self) -> impl Iterator<Item = (&DnsName, &NameRequests)> {
        self.names.iter().filter(|(_, requests)| requests.is_harmed())
    }

    /// Returns the names that are harmed in other regions than in `other`, or in only one of the two.
    pub(crate) fn differently_harmed<'r>(&'r self, other: &'r Self) -> BTreeSet<&'r DnsName> {
        let either = self.harmed().chain(other.harmed()).map(|(name, _)| name);
        either.filter(|name| self.harmed_in(name) != other.harmed_in(name)).collect()
    }

    fn harmed_in(&self, name: &DnsName) -> Option<&BTreeSet<(PoolId, RegionId)>> {
        self.names.get(name).map(|requests| &requests.harmed_in)
    }
}

fn by_region<'r>(
    state: &'r State,
    rates: &'r BalancerRates,
) -> BTreeMap<(&'r PoolId, &'r RegionId), Sources<'r>> {
    let mut regions: BTreeMap<_, Sources<'r>> = BTreeMap::new();
    for (id, rate) in rates {
        if let Some((pool, endpoint)) = state.config.endpoint(id) {
            regions.entry((&pool.id, &endpoint.region)).or_default().insert(id, rate);
        }
    }
    regions
}

impl RegionRequests {
    fn new(
        mut sources: Sources<'_>,
        with_clients: &BTreeSet<&EndpointId>,
        before: Option<&ErrorPeriod>,
        now_ms: u64,
    ) -> Self {
        let mut balancers = BTreeMap::new();
        for (&id, &&BalancerRate { rate, has_errors, .. }) in &sources {
            let has_clients = with_clients.contains(id);
            balancers.insert(id.clone(), BalancerRequests { rate, has_clients, has_errors });
        }

        sources.retain(|id, _| with_clients.contains(*id));
        let errors = ErrorPeriod::next(before, &sources, now_ms);
        Self { rate: total(&sources), errors, balancers }
    }

    /// Returns the share of failed requests while that share is too high, and the errors continue.
    pub(crate) fn failing_ratio(&self) -> Option<f64> {
        let errors = self.errors.as_ref()?;
        errors.continues().then_some(errors.failed_ratio)
    }
}

impl NameRequests {
    fn new(state: &State, rate: RequestRate, errors: Option<ErrorPeriod>) -> Self {
        let mut harmed_in = BTreeSet::new();
        if let Some(errors) = &errors
            && errors.is_harm()
        {
            let failing = errors.endpoints.iter().filter_map(|id| state.config.endpoint(id));
            harmed_in.extend(failing.map(|(pool, own)| (pool.id.clone(), own.region.clone())));
        }
        Self { rate, errors, harmed_in }
    }

    pub(crate) fn is_harmed(&self) -> bool {
        !self.harmed_in.is_empty()
    }

    /// Returns whether too many requests fail now, even if they have only just begun to.
    pub(crate) fn fail_now(&self) -> bool {
        self.errors.as_ref().is_some_and(ErrorPeriod::continues)
    }

    /// Returns the share of failed requests to which the harm or the warning of the name refers.
    pub(crate) fn failing_ratio(&self) -> Option<f64> {
        self.errors.as_ref().map(|errors| errors.failed_ratio)
    }
}
