//! Sheds a pool's traffic in a region, for load balancer monitors with `degrade = "auto"`.

use super::sites::{Facts, Routes, Sites};
use crate::capacity::Capacity;
use crate::capacity::balancers::ProbeResult;
use crate::capacity::leader::load_limits::pool_ttls;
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
const LIMIT: u16 = DegradeLimits::AUTO_ERRORS_PER_MILLE;
/// The highest limit that `relearn` can set, per mille.
const ACCEPTED_MAX: u16 = 500;

type Key = (PoolId, RegionId);

/// Returns the highest acceptable error rate, given the rate that `relearn` has accepted. Both are per mille.
pub(crate) fn automatic_limit(accepted: u16) -> u16 {
    ACCEPTED_MAX.min(LIMIT + accepted * 3 / 2)
}

pub(crate) async fn watch(capacity: &Capacity) {
    let mut shedder = Shedder::default();
    loop {
        sleep(POLL_INTERVAL).await;
        let state = capacity.context.cluster.state();
        shedder.follow(&state);
        // All nodes read the same counters, so the results of the others are needed only once there are errors.
        let own =
            shedder.balancers.values().flatten().map(|(id, monitor)| (id.into(), monitor.clone()));
        if shedder.is_idle(&state, capacity.probes.measures.highest_error_rate(own)) {
            continue;
        }
        let probes = capacity.cluster_probes().await;
        let work = move || (shedder.adjust(&state, &probes, Instant::now()), shedder);
        let steps;
        (steps, shedder) = spawn_blocking(work).await.unwrap_or_default();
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
    /// The load balancers whose errors count. A region in which they are all down has an empty list.
    balancers: BTreeMap<Key, Vec<(EndpointId, MonitorId)>>,
    relearned: Arc<BTreeMap<Key, Relearned>>,
    sites: Sites<Key>,
}

impl Shedder {
    /// Finds the load balancers whose errors count.
    pub(crate) fn follow(&mut self, state: &State) {
        let config = &state.config;
        if self.index.replace(state.index) == Some(state.index) {
            return;
        }
        let known = std::mem::replace(&mut self.relearned, Arc::clone(&state.relearned));
        for (key, _) in state.relearned.iter().filter(|(key, it)| known.get(key) != Some(it)) {
            self.sites.forget(key);
        }
        self.balancers.clear();
        if !config.monitors.values().any(|it| it.sheds_errors()) {
            return;
        }
        let manual = state.manual_sites();
        for pool in config.pools.values() {
            let avoided = state.avoided(pool);
            for it in &pool.endpoints {
                let (own, source) = state.endpoint_state(pool, it);
                if source != StateSource::Probes
                    || avoided.get(&it.id) == Some(&Degradation::RequestErrors)
                    || manual.contains_key(&it.id)
                    || state.steered_target(it).is_some()
                {
                    continue;
                }
                let monitors =
                    config.monitor_of(pool, it).into_iter().flat_map(|it| config.leaves(it));
                for monitor in monitors.filter(|it| it.sheds_errors()) {
                    let here =
                        self.balancers.entry((pool.id.clone(), it.region.clone())).or_default();
                    here.extend(
                        (own == EndpointState::Up).then(|| (it.id.clone(), monitor.id.clone())),
                    );
                }
            }
        }
    }

    /// Returns whether there is nothing to decide, given the highest error rate that this node has read.
    pub(crate) fn is_idle(&mut self, state: &State, highest: Option<u16>) -> bool {
        let is_idle = state.error_shares.is_empty()
            && self.sites.is_idle()
            && highest.is_some_and(|it| it <= LIMIT);
        if is_idle {
            self.sites = Sites::default();
        }
        is_idle
    }

    /// Returns the shares that must change.
    pub(crate) fn adjust(
        &mut self,
        state: &State,
        probes: &[ProbeResult],
        now: Instant,
    ) -> Vec<ErrorStep> {
        let (ttls, mut results) = (pool_ttls(state), BTreeMap::<_, Vec<_>>::new());
        probes
            .iter()
            .for_each(|it| results.entry((&it.endpoint, &it.monitor)).or_default().push(it));
        let facts = self.balancers.iter().map(|(key @ (pool, region), balancers)| {
            let own_limit =
                state.config.regions.get(region).and_then(|it| it.limits?.errors_per_mille);
            let facts = Facts {
                limit: own_limit.is_none().then(|| automatic_limit(state.accepted_errors(key))),
                ttls: ttls.get(pool).copied().unwrap_or_default(),
                balancers: balancers
                    .iter()
                    .filter_map(|(id, monitor)| results.get(&(id, monitor)).cloned())
                    .collect(),
                committed: state.error_shares.get(key).map(|it| (it.kept, it.errors_per_mille)),
            };
            (key.clone(), facts)
        });
        self.sites.adjust(&facts.collect(), state, now);
        let mut wanted: BTreeMap<_, _> =
            state.error_shares.keys().map(|key| (key, (WHOLE, 0))).collect();
        wanted.extend(self.sites.shares().map(|(key, kept, rate)| (key, (kept, rate))));
        wanted
            .retain(|key, (kept, _)| state.error_shares.get(key).is_none_or(|it| it.kept != *kept));
        let step = |(key, (kept, errors_per_mille)): (&Key, _)| ErrorStep {
            key: key.clone(),
            kept,
            errors_per_mille,
        };
        wanted.into_iter().map(step).collect()
    }
}

impl Routes<Key> for State {
    /// Returns the working regions in all pools of the site's names.
    fn alternatives(&self, site: &Key) -> Vec<Key> {
        let works = |pool: &Pool, it: &Endpoint| {
            pool.is_monitored(it)
                && self.steered_target(it).is_none()
                && self.endpoint_state(pool, it).0 == EndpointState::Up
                && self.degraded(pool, it).is_none_or(|it| it.cause.is_mild())
        };
        let mut found = Vec::new();
        for other in self.with_alternatives([site.0.clone()].into()) {
            let regions = self.regions_if(other, |it| works(other, it)).into_iter();
            let usable = regions.filter(|(_, here)| here.is_up() && here.dial != Dial::ZERO);
            found.extend(
                usable.map(|(id, _)| (other.id.clone(), id.clone())).filter(|it| it != site),
            );
        }
        found
    }

    fn receives(&self, site: &Key, (pool, region): &Key) -> bool {
        let mut stayed = self.clone();
        Arc::make_mut(&mut stayed.error_shares).remove(site);
        let found = receivers(&stayed, self, &site.0);
        let mut endpoints = self.config.pools.get(pool).into_iter().flat_map(|it| &it.endpoints);
        endpoints.any(|it| it.region == *region && found.contains(&it.id))
    }
}
