//! Sheds the failing share of a pool's traffic in a region, for load balancer monitors with `degrade = "auto"`.
//!
//! An overloaded region recovers once it has lost that share, while moving all its clients would pass the overload on.
//! The steps and the check for shared failures are those of a region's `limits.errors`.

use super::error_limits::has_fewer;
use super::load_limits::{SETTLE_TIME, STEP_INTERVAL_MAX, Steps, Utilization, pool_ttls};
use crate::capacity::Capacity;
use crate::capacity::balancers::{ProbeResult, combined_errors, newest_errors};
use crate::probe::error_rate::clearly_exceeds_limit;
use gslb_api::{BalancerLoad, LatestErrors};
use gslb_data_path::steer::blend::WHOLE;
use gslb_model::monitor::DegradeLimits;
use gslb_model::small_code::CollectMap;
use gslb_model::{Endpoint, EndpointId, MonitorId, Pool, PoolId, RegionId};
use gslb_state::{
    Command, Degradation, Dial, EndpointState, ErrorStep, ShedErrors, State, StateSource,
};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const LIMIT: u16 = DegradeLimits::AUTO_ERRORS_PER_MILLE;
/// The time for which errors must last. A reload can cause a shorter burst.
const CONFIRM_TIME: Duration = Duration::from_secs(3);
/// The time after the TTL until the error rate shows the effect of a decrease.
const REPORT_TIME: Duration = Duration::from_secs(15);
/// The share that a region sheds beyond its failing share, so that its queues can drain.
const MARGIN: f64 = 0.1;

/// The load balancers in each pool and region.
type Balancers = BTreeMap<PoolId, BTreeMap<RegionId, Vec<(EndpointId, MonitorId)>>>;
type Rates<'b> = BTreeMap<&'b PoolId, BTreeMap<&'b RegionId, LatestErrors>>;

pub(crate) async fn watch(capacity: &Capacity) {
    let mut shedder = Shedder::default();
    loop {
        sleep(POLL_INTERVAL).await;
        let state = capacity.context.cluster.state();
        shedder.follow(&state);
        // All nodes read the same counters, so the results of the others are needed only once there are errors.
        let own = shedder.balancers.values().flat_map(BTreeMap::values).flatten();
        let highest = capacity
            .probes
            .measures
            .highest_error_rate(own.map(|(id, monitor)| (id.into(), monitor.clone())));
        if shedder.is_idle(&state, highest) {
            continue;
        }
        let steps = shedder.adjust(&state, &capacity.cluster_probes().await, Instant::now());
        if let Some(first) = steps.first() {
            tracing::warn!(count = steps.len(), ?first, "traffic shares follow failed requests");
            capacity.context.propose_automatic(Command::ShedErrors(ShedErrors { steps })).await;
        }
    }
}

#[derive(Default)]
pub(crate) struct Shedder {
    /// The log index of the state that `balancers` comes from.
    index: Option<u64>,
    balancers: Balancers,
    /// The pools that have errors or shed traffic.
    pools: BTreeMap<PoolId, PoolSteps>,
}

struct PoolSteps {
    steps: Steps,
    /// The time since which each region clearly exceeds the limit, and its highest error rate since then.
    failing: BTreeMap<RegionId, (Instant, u16)>,
}

impl Shedder {
    /// Finds the load balancers whose errors count.
    pub(crate) fn follow(&mut self, state: &State) {
        let config = &state.config;
        if self.index.replace(state.index) == Some(state.index) {
            return;
        }
        self.balancers.clear();
        if !config.monitors.values().any(|it| it.sheds_errors()) {
            return;
        }
        let manual = state.manual_sites();
        for pool in config.pools.values() {
            let avoided = state.avoided(pool);
            for it in pool.endpoints.iter().filter(|it| {
                state.endpoint_state(pool, it) == (EndpointState::Up, StateSource::Probes)
                    && avoided.get(&it.id) != Some(&Degradation::RequestErrors)
                    && !manual.contains_key(&it.id)
                    && state.steered_target(it).is_none()
            }) {
                let monitors =
                    config.monitor_of(pool, it).into_iter().flat_map(|it| config.leaves(it));
                for monitor in monitors.filter(|it| it.sheds_errors()) {
                    let regions = self.balancers.entry(pool.id.clone()).or_default();
                    regions
                        .entry(it.region.clone())
                        .or_default()
                        .push((it.id.clone(), monitor.id.clone()));
                }
            }
        }
    }

    /// Returns whether there is nothing to decide, given the highest error rate that this node has read.
    pub(crate) fn is_idle(&self, state: &State, highest: Option<u16>) -> bool {
        state.error_shares.is_empty()
            && self.pools.is_empty()
            && highest.is_some_and(|it| it <= LIMIT)
    }

    /// Returns the shares that must change.
    pub(crate) fn adjust(
        &mut self,
        state: &State,
        probes: &[ProbeResult],
        now: Instant,
    ) -> Vec<ErrorStep> {
        let (rates, ttls) = (rates(&self.balancers, probes), pool_ttls(state));
        let mut wanted: BTreeMap<_, _> =
            state.error_shares.keys().map(|key| (key.clone(), WHOLE)).collect_map();
        let committed = |key: &_| state.error_shares.get(key).map(|it| it.kept);
        let mut known = std::mem::take(&mut self.pools);
        for (&id, regions) in &rates {
            let mut pool = known.remove(id).unwrap_or_else(|| {
                let shares = regions
                    .keys()
                    .filter_map(|&it| Some((it.clone(), committed(&(id.clone(), it.clone()))?)));
                PoolSteps {
                    steps: Steps::continuing(shares.collect_map(), now),
                    failing: BTreeMap::new(),
                }
            });
            pool.adjust(
                state,
                &rates,
                id,
                Duration::from_secs(ttls.get(id).copied().unwrap_or(0)),
                now,
            );
            wanted.extend(
                pool.steps.shares.iter().map(|(it, kept)| ((id.clone(), it.clone()), *kept)),
            );
            if !(pool.steps.shares.is_empty() && pool.failing.is_empty()) {
                self.pools.insert(id.clone(), pool);
            }
        }
        let steps = wanted.into_iter().filter(|(key, kept)| committed(key) != Some(*kept)).map(
            |(key, kept)| {
                let errors_per_mille =
                    rates.get(&key.0).and_then(|it| it.get(&key.1)?.permille).unwrap_or(0);
                ErrorStep { key, kept, errors_per_mille }
            },
        );
        steps.collect()
    }
}

impl PoolSteps {
    fn adjust(
        &mut self,
        state: &State,
        rates: &Rates<'_>,
        pool: &PoolId,
        ttl: Duration,
        now: Instant,
    ) {
        let (mut utilizations, mut shed, earlier) =
            (BTreeMap::new(), BTreeMap::new(), std::mem::take(&mut self.failing));
        let is_automatic = |id: &RegionId| {
            state.config.regions.get(id).and_then(|it| it.limits?.errors_per_mille).is_none()
        };
        for (&region, errors) in
            rates.get(pool).into_iter().flatten().filter(|(id, _)| is_automatic(id))
        {
            let rate = errors.permille.unwrap_or(0);
            let targets =
                if rate > LIMIT { targets(state, rates, pool, region) } else { Vec::new() };
            // Traffic returns unless another region does better. Errors that all regions share would keep it away.
            let is_worse =
                !errors.is_idle && targets.iter().any(|it| it.permille.unwrap_or(0) <= rate / 2);
            utilizations.insert(
                region.clone(),
                Utilization::Ratio(if is_worse { f64::from(rate) / f64::from(LIMIT) } else { 0.0 }),
            );
            if !is_worse || !clearly_exceeds_limit(errors, LIMIT) {
                continue;
            }
            let (since, highest) = earlier.get(region).copied().unwrap_or((now, 0));
            self.failing.insert(region.clone(), (since, highest.max(rate)));
            if now - since >= CONFIRM_TIME && targets.iter().any(|it| has_fewer(it, errors, LIMIT))
            {
                // Errors that two steps have not halved do not come from load.
                let is_broken = now - since >= (ttl + REPORT_TIME) * 2
                    && rate > highest / 2
                    && self.steps.shares.contains_key(region);
                shed.insert(region, if is_broken { 1.0 } else { f64::from(rate) / 1e3 + MARGIN });
            }
        }
        self.steps.shares.retain(|id, _| utilizations.contains_key(id));
        let waits = |id: &RegionId, age| {
            age < STEP_INTERVAL_MAX
                .min(ttl + if shed.contains_key(id) { REPORT_TIME } else { SETTLE_TIME })
        };
        self.steps.advance(&utilizations, now, waits, |id| shed.contains_key(id));
        shed.iter().for_each(|(id, share)| self.steps.shed_failing_share(id, *share, now));
    }
}

/// Returns the error rate in each pool and region. It is empty while no node has counted enough requests.
fn rates<'b>(balancers: &'b Balancers, probes: &[ProbeResult]) -> Rates<'b> {
    let mut loads = BTreeMap::<_, Vec<_>>::new();
    for it in probes {
        loads.entry((&it.endpoint, &it.monitor)).or_default().extend(it.load);
    }
    let newest = |(endpoint, monitor): &(EndpointId, MonitorId)| {
        let all = loads.get(&(endpoint, monitor))?;
        Some(BalancerLoad { latest_errors: newest_errors(all), ..*all.first()? })
    };
    let rate = |all: &[_]| {
        combined_errors(&Vec::from_iter(all.iter().filter_map(newest))).unwrap_or_default()
    };
    balancers
        .iter()
        .map(|(id, regions)| (id, regions.iter().map(|(id, all)| (id, rate(all))).collect_map()))
        .collect_map()
}

/// Returns the error rates of the working regions that could take the traffic of `region`, in any pool of its names.
fn targets(
    state: &State,
    rates: &Rates<'_>,
    pool: &PoolId,
    region: &RegionId,
) -> Vec<LatestErrors> {
    let works = |pool: &Pool, it: &Endpoint| {
        pool.is_monitored(it)
            && state.steered_target(it).is_none()
            && state.endpoint_state(pool, it).0 == EndpointState::Up
            && state.degraded(pool, it).is_none_or(|it| it.cause.is_mild())
    };
    let mut found = Vec::new();
    for other in state.with_alternatives([pool.clone()].into()) {
        for (id, here) in state.regions_if(other, |it| works(other, it)) {
            if here.is_up() && here.dial != Dial::ZERO && (&other.id, id) != (pool, region) {
                found.push(
                    rates.get(&other.id).and_then(|it| it.get(id)).copied().unwrap_or_default(),
                );
            }
        }
    }
    found
}
