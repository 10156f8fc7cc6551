//! The share of each name's requests that fail, and for how long that share has been too high.
//!
//! A load balancer counts the requests of a pool, and cannot tell its names apart. The requests in a region therefore
//! belong to the names whose clients get that region. If no name gets it, its remaining requests come from caches and
//! open connections, and belong to all names of the pool.

use super::balancers::{RegionRates, RequestRate};
use super::conditions::{Condition, Conditions};
use gslb_model::{DnsName, PoolId, RegionId};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// How long requests must fail before their name is harmed, in ms.
const HARM_AFTER_MS: u64 = 30_000;

/// The present requests of all pools and names that have load balancer monitors.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Requests {
    pub(crate) regions: Arc<RegionRates>,
    pub(crate) names: BTreeMap<DnsName, NameRequests>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct NameRequests {
    pub(crate) rate: RequestRate,
    /// The cluster time since which too many requests fail, in ms since 1970.
    pub(crate) failing_since_ms: Option<u64>,
    /// The pools and regions in which too many requests fail. Empty unless the name is harmed.
    pub(crate) harmed_in: BTreeSet<(PoolId, RegionId)>,
}

impl Requests {
    /// Returns the requests after new `regions` were measured, or time has passed. `conditions` has all names.
    pub(crate) fn next(
        &self,
        regions: Arc<RegionRates>,
        conditions: &Conditions,
        now_ms: u64,
    ) -> Self {
        let mut names = BTreeMap::new();
        if regions.is_empty() {
            return Self { regions, names };
        }

        let attribution = Attribution::new(&regions, conditions);
        for (name, condition) in conditions {
            let sources = attribution.sources_of(condition);
            if !sources.is_empty() {
                let since_ms = self.names.get(name).and_then(|before| before.failing_since_ms);
                names.insert(name.clone(), NameRequests::new(&sources, since_ms, now_ms));
            }
        }
        Self { regions, names }
    }

    /// Returns the rate of a pool in a region, or `None` if no load balancer counts requests there.
    pub(crate) fn in_region(&self, pool: &PoolId, region: &RegionId) -> Option<RequestRate> {
        self.regions.get(pool)?.get(region).copied()
    }

    /// Returns the requests of the pools and names in `state`, which is a part of the measured state.
    pub(crate) fn within(&self, state: &State) -> Self {
        let mut regions = RegionRates::clone(&self.regions);
        regions.retain(|pool, _| state.config.pools.contains_key(pool));
        let mut names = self.names.clone();
        names.retain(|name, _| state.config.names.contains_key(name));
        Self { regions: Arc::new(regions), names }
    }

    /// Returns the sum over all pools and regions.
    pub(crate) fn total(&self) -> RequestRate {
        let mut total = RequestRate::default();
        for rate in self.regions.values().flat_map(BTreeMap::values) {
            total += *rate;
        }
        total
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

/// The rates that belong to a name, by pool and region.
type Sources<'r> = BTreeMap<(&'r PoolId, &'r RegionId), RequestRate>;

impl NameRequests {
    /// `failing_since_ms` is the value of the previous measurement.
    fn new(sources: &Sources<'_>, failing_since_ms: Option<u64>, now_ms: u64) -> Self {
        let mut rate = RequestRate::default();
        for source in sources.values() {
            rate += *source;
        }

        // Only the start needs a margin, so that a rate near the threshold does not start and end all the time.
        let failing_since_ms = match failing_since_ms {
            Some(since_ms) => rate.fails().then_some(since_ms),
            None => rate.fails_clearly().then_some(now_ms),
        };

        let mut harmed_in = BTreeSet::new();
        if failing_since_ms.is_some_and(|since_ms| now_ms >= since_ms + HARM_AFTER_MS) {
            for (&(pool, region), _) in sources.iter().filter(|(_, source)| source.fails()) {
                harmed_in.insert((pool.clone(), region.clone()));
            }
        }
        Self { rate, failing_since_ms, harmed_in }
    }

    pub(crate) fn is_harmed(&self) -> bool {
        !self.harmed_in.is_empty()
    }
}

/// Assigns the requests of the regions to names, by the rule at the top of this file.
struct Attribution<'r> {
    regions: &'r RegionRates,
    conditions: &'r Conditions,
    /// The regions of each pool that the clients of some name get.
    answered: BTreeSet<(&'r PoolId, &'r RegionId)>,
}

impl<'r> Attribution<'r> {
    fn new(regions: &'r RegionRates, conditions: &'r Conditions) -> Self {
        let mut answered = BTreeSet::new();
        for condition in conditions.values() {
            for pool in condition.pools.difference(&condition.idle) {
                answered.extend(condition.own_regions.iter().map(|region| (pool, region)));
            }
        }
        Self { regions, conditions, answered }
    }

    /// Returns the rates of a name's own pools, and of those of the nested names that its clients reach.
    fn sources_of(&self, condition: &'r Condition) -> Sources<'r> {
        let nested = condition.nested.iter().filter_map(|name| self.conditions.get(name));
        let mut sources = Sources::new();
        for reached in [condition].into_iter().chain(nested) {
            for pool in &reached.pools {
                for (region, rate) in self.regions.get(pool).into_iter().flatten() {
                    if reached.gets(pool, region) || !self.answered.contains(&(pool, region)) {
                        sources.insert((pool, region), *rate);
                    }
                }
            }
        }
        sources
    }
}
