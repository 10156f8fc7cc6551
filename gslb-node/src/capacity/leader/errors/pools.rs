//! Sheds a pool's traffic in a region, for load balancer monitors with `degrade = "auto"`.

use super::site::{Facts, Share};
use super::sites::{Routes, Sites};
use crate::capacity::Capacity;
use crate::capacity::balancers::ProbeResult;
use crate::capacity::leader::ttls::pool_ttls;
use gslb_data_path::outlook::receivers;
use gslb_data_path::steer::blend::WHOLE;
use gslb_model::monitor::DegradeLimits;
use gslb_model::{Endpoint, EndpointId, MonitorId, Pool, PoolId, RegionId};
use gslb_state::health::Relearned;
use gslb_state::{
    Command, Degradation, Dial, EndpointState, ErrorStep, ShedErrors, State, StateSource,
};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The highest acceptable error rate without `relearn`, per mille.
const DEFAULT_LIMIT: u16 = DegradeLimits::AUTO_ERRORS_PER_MILLE;
/// The highest limit that `relearn` can set, per mille.
const RELEARNED_LIMIT_MAX: u16 = 500;

/// Identifies a site, which is a region in one pool.
type Key = (PoolId, RegionId);

/// Returns the highest acceptable error rate, given the rate that `relearn` has accepted. Both are per mille.
pub(crate) fn automatic_limit(accepted: u16) -> u16 {
    RELEARNED_LIMIT_MAX.min(DEFAULT_LIMIT + accepted * 3 / 2)
}

/// Commits the steps away from failed requests and back, for as long as this node is the leader.
pub(crate) async fn watch(capacity: &Capacity) {
    let mut shedder = Shedder::default();
    loop {
        sleep(POLL_INTERVAL).await;
        let state = capacity.context.cluster.state();
        shedder.follow(&state);

        // All nodes read the same counters, so the results of the others are needed only once there are errors.
        let highest_rate = shedder.highest_own_error_rate(capacity);
        if shedder.is_idle(&state, highest_rate) {
            continue;
        }

        // After a panic, a new shedder continues from the committed shares.
        let probes = capacity.cluster_probes().await;
        let adjusting = spawn_blocking(move || {
            let steps = shedder.adjust(&state, &probes, Instant::now());
            (steps, shedder)
        });
        let (steps, adjusted) = adjusting.await.unwrap_or_default();
        shedder = adjusted;

        if let Some(first) = steps.first() {
            tracing::warn!(count = steps.len(), ?first, "traffic shares follow failed requests");
            capacity.context.propose_automatic(Command::ShedErrors(ShedErrors { steps })).await;
        }
    }
}

/// Decides the shares of all regions in the pools that have such monitors.
#[derive(Default)]
pub(crate) struct Shedder {
    /// The log index of the state that `balancers` and `relearned` come from.
    index: Option<u64>,
    /// The load balancers whose errors count. A region in which they are all down has an empty list.
    balancers: BTreeMap<Key, Vec<(EndpointId, MonitorId)>>,
    relearned: Arc<BTreeMap<Key, Relearned>>,
    sites: Sites<Key>,
}

impl Shedder {
    /// Finds the load balancers whose errors count, and forgets the sites that `relearn` has accepted since the last
    /// call.
    pub(crate) fn follow(&mut self, state: &State) {
        if self.index == Some(state.index) {
            return;
        }
        self.index = Some(state.index);

        for (key, relearned) in state.relearned.iter() {
            if self.relearned.get(key) != Some(relearned) {
                self.sites.forget(key);
            }
        }
        self.relearned = Arc::clone(&state.relearned);
        self.balancers = judged_balancers(state);
    }

    /// Returns the highest error rate that this node has read, per mille, or `None` if it cannot read all balancers.
    fn highest_own_error_rate(&self, capacity: &Capacity) -> Option<u16> {
        let balancers = self.balancers.values().flatten();
        let tasks = balancers.map(|(endpoint, monitor)| (endpoint.into(), monitor.clone()));
        capacity.probes.measures.highest_error_rate(tasks)
    }

    /// Returns whether no site sheds traffic or remembers a move, and the `highest` error rate that this node has read
    /// is known and within the default limit. If so, drops the measurements, which would have a gap.
    pub(crate) fn is_idle(&mut self, state: &State, highest: Option<u16>) -> bool {
        let is_idle = state.error_shares.is_empty()
            && self.sites.is_idle()
            && highest.is_some_and(|rate| rate <= DEFAULT_LIMIT);
        if is_idle {
            self.sites = Sites::default();
        }
        is_idle
    }

    /// Takes the steps that are due, and returns the shares that must change.
    pub(crate) fn adjust(
        &mut self,
        state: &State,
        probes: &[ProbeResult],
        now: Instant,
    ) -> Vec<ErrorStep> {
        let facts = self.facts(state, probes);
        self.sites.adjust(&facts, state, now);
        self.uncommitted_steps(state)
    }

    /// Collects the facts about each site.
    fn facts<'p>(&self, state: &State, probes: &'p [ProbeResult]) -> BTreeMap<Key, Facts<'p>> {
        let ttls = pool_ttls(state);
        let mut results = BTreeMap::<_, Vec<&ProbeResult>>::new();
        for probe in probes {
            results.entry((&probe.endpoint, &probe.monitor)).or_default().push(probe);
        }

        let mut all_facts = BTreeMap::new();
        for (key, balancers) in &self.balancers {
            let (pool, _) = key;
            let balancers = balancers
                .iter()
                .filter_map(|(endpoint, monitor)| results.get(&(endpoint, monitor)).cloned())
                .collect();
            let committed = state
                .error_shares
                .get(key)
                .map(|share| Share { kept: share.kept, errors_per_mille: share.errors_per_mille });
            let facts = Facts {
                limit: limit_of(state, key),
                ttls: ttls.get(pool).copied().unwrap_or_default(),
                balancers,
                committed,
            };
            all_facts.insert(key.clone(), facts);
        }
        all_facts
    }

    /// Returns a step for each site whose share differs from the committed one. A change of the error rate alone is no
    /// step.
    fn uncommitted_steps(&self, state: &State) -> Vec<ErrorStep> {
        // A site with a committed share gets all traffic back, unless it still sheds.
        let mut wanted = BTreeMap::new();
        for key in state.error_shares.keys() {
            wanted.insert(key, Share { kept: WHOLE, errors_per_mille: 0 });
        }
        wanted.extend(self.sites.shares());

        let mut steps = Vec::new();
        for (key, Share { kept, errors_per_mille }) in wanted {
            if state.error_shares.get(key).is_none_or(|committed| committed.kept != kept) {
                steps.push(ErrorStep { key: key.clone(), kept, errors_per_mille });
            }
        }
        steps
    }
}

/// Returns the load balancers whose errors count, by site. A site in which they are all down has an empty list. Skips
/// the endpoints whose state does not come from probes, that are already avoided for failed requests, that are under
/// manual failback or an election, or that are aliases to steered names.
fn judged_balancers(state: &State) -> BTreeMap<Key, Vec<(EndpointId, MonitorId)>> {
    let config = &state.config;
    let mut balancers = BTreeMap::<Key, Vec<_>>::new();
    if !config.monitors.values().any(|monitor| monitor.sheds_errors()) {
        return balancers;
    }

    let under_manual_failback = state.manual_sites();
    for pool in config.pools.values().filter(|pool| !pool.expects_one()) {
        let avoided = state.avoided(pool);
        for endpoint in &pool.endpoints {
            // Overrides, degradation, manual failback and nested names have their own rules.
            let (endpoint_state, source) = state.endpoint_state(pool, endpoint);
            if source != StateSource::Probes
                || avoided.get(&endpoint.id) == Some(&Degradation::RequestErrors)
                || under_manual_failback.contains_key(&endpoint.id)
                || state.steered_target(endpoint).is_some()
            {
                continue;
            }

            let Some(monitor) = config.monitor_of(pool, endpoint) else { continue };
            for leaf in config.leaves(monitor) {
                if !leaf.sheds_errors() {
                    continue;
                }
                let key = (pool.id.clone(), endpoint.region.clone());
                let of_site = balancers.entry(key).or_default();
                if endpoint_state == EndpointState::Up {
                    of_site.push((endpoint.id.clone(), leaf.id.clone()));
                }
            }
        }
    }
    balancers
}

/// Returns the highest acceptable error rate of a site, per mille. Returns `None` if its region has `limits.errors`,
/// which turns off the shedding of `"auto"`.
fn limit_of(state: &State, key: &Key) -> Option<u16> {
    let (_, region) = key;
    let limits = state.config.regions.get(region).and_then(|region| region.limits);
    if limits.is_some_and(|limits| limits.errors_per_mille.is_some()) {
        return None;
    }
    Some(automatic_limit(state.accepted_errors(key)))
}

impl Routes<Key> for State {
    /// Returns the other sites in all pools of the site's names that have enough working endpoints, and no runtime
    /// weight of 0.
    fn alternatives(&self, site: &Key) -> Vec<Key> {
        let (own_pool, _) = site;
        let mut found = Vec::new();
        for pool in self.with_alternatives([own_pool.clone()].into()) {
            let regions = self.regions_if(pool, |endpoint| is_working(self, pool, endpoint));
            for (region, status) in regions {
                if !status.is_up() || status.dial == Dial::ZERO {
                    continue;
                }
                let key = (pool.id.clone(), region.clone());
                if key != *site {
                    found.push(key);
                }
            }
        }
        found
    }

    /// Returns whether an endpoint of `other` has more clients than it would have without the site's committed share.
    fn receives(&self, site: &Key, other: &Key) -> bool {
        let (own_pool, _) = site;
        let mut without_move = self.clone();
        Arc::make_mut(&mut without_move.error_shares).remove(site);
        let gaining = receivers(&without_move, self, own_pool);

        let (pool, region) = other;
        let Some(pool) = self.config.pools.get(pool) else { return false };
        pool.endpoints
            .iter()
            .any(|endpoint| endpoint.region == *region && gaining.contains(&endpoint.id))
    }
}

/// Returns whether an endpoint is monitored and up, at most mildly degraded, and no alias of a steered name.
fn is_working(state: &State, pool: &Pool, endpoint: &Endpoint) -> bool {
    if !pool.is_monitored(endpoint) || state.steered_target(endpoint).is_some() {
        return false;
    }
    let (endpoint_state, _) = state.endpoint_state(pool, endpoint);
    endpoint_state == EndpointState::Up
        && state.degraded(pool, endpoint).is_none_or(|degraded| degraded.cause.is_mild())
}
