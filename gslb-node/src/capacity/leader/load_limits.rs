//! Compares the load of each region's load balancers with its limits, and decides the share that the region keeps.
//!
//! The limits for connections and response time move traffic in the small steps of `limit_steps`. Failed requests cannot
//! wait for small steps, so `errors` decides on the error limits. Only pools with manual failback follow its shares in
//! small steps.

use super::errors::regions::ErrorLimits;
use super::limit_steps::{Steps, Utilization};
use super::shares::{Shares, cap_shares, committed, share_of};
use crate::capacity::Capacity;
use crate::capacity::balancers::{ProbeResult, RegionLoads, by_region, highest_load_ratio};
use gslb_api::BalancerLoad;
use gslb_data_path::demand::KeptShares;
use gslb_model::{LoadLimits, RegionId};
use gslb_state::State;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// How long a region's traffic share stays unchanged while its load reports are missing.
const REPORT_TIMEOUT: Duration = Duration::from_secs(600);

/// Decides the highest share that each region may keep under its limits.
#[derive(Default)]
pub(crate) struct LoadLimiter {
    /// The shares that small steps set in ordinary pools.
    ordinary: Steps,
    /// The shares in pools with manual failback, which never shed a failing share at once.
    manual: Steps,
    errors: ErrorLimits,
    /// The shares that `errors` sets in ordinary pools.
    by_errors: KeptShares,
    last_report_at: BTreeMap<RegionId, Instant>,
    /// Description of the limits that were exceeded at the last change of a share. It is cleared after a commit.
    pub(crate) exceeded_limits: Option<String>,
}

impl LoadLimiter {
    /// Creates a limiter that continues from the shares that the previous leader committed.
    pub(crate) fn from_state(state: &State) -> Self {
        let [ordinary, manual] = committed(state).map(Steps::continuing);
        Self { ordinary, manual, ..Self::default() }
    }

    /// Returns the highest shares that the limits allow.
    pub(super) fn shares(&self) -> Shares {
        let ordinary = cap_shares(self.ordinary.shares.clone(), &self.by_errors);
        [ordinary, self.manual.shares.clone()]
    }

    /// Returns whether a limit lowers a share in ordinary pools.
    pub(super) fn is_shedding(&self) -> bool {
        !self.ordinary.shares.is_empty() || !self.by_errors.is_empty()
    }

    /// Collects the probe results, and takes the steps that are due. Returns whether failed requests have changed a
    /// share. Forgets everything if no region has limits.
    pub(crate) async fn update(&mut self, capacity: &Capacity, state: &State) -> bool {
        if state.config.regions.values().all(|region| region.limits.is_none()) {
            *self = Self::default();
            return false;
        }

        let before = self.by_errors.clone();
        let probes = capacity.balancer_probes(state).await;
        self.adjust(state, &probes, Instant::now());
        before != self.by_errors
    }

    /// Takes the steps that are due: those for failed requests, and then the small steps of both kinds of pools. Drops
    /// the shares of regions whose limits were removed. If a share changes, also updates `exceeded_limits`.
    pub(super) fn adjust(&mut self, state: &State, probes: &[ProbeResult], now: Instant) {
        let before = self.shares();
        let loads = by_region(state, probes);
        let mut utilizations = self.measure_utilizations(state, &loads, now);

        self.errors.adjust(state, probes, &loads, now);
        self.by_errors = self.errors.shares();

        // Regions whose limits were removed no longer shed load.
        self.ordinary.shares.retain(|region, _| stepped_limits(state, region).is_some());
        self.manual.shares.retain(|region, _| {
            stepped_limits(state, region).is_some() || self.by_errors.contains_key(region)
        });

        // Only pools with manual failback take small steps for failed requests too.
        self.ordinary.step_due_regions(state, &utilizations, now);
        self.add_error_limits(&mut utilizations);
        self.manual.step_due_regions(state, &utilizations, now);
        self.pace_regions_without_ordinary_pools(state);

        if self.shares() != before {
            self.exceeded_limits = exceeded_limits(state, &loads);
        }
    }

    /// Returns the utilization of each enabled region, and records which regions have reported their load.
    fn measure_utilizations(
        &mut self,
        state: &State,
        loads: &RegionLoads,
        now: Instant,
    ) -> BTreeMap<RegionId, Utilization> {
        let mut utilizations = BTreeMap::new();
        for region in state.config.regions.keys() {
            if state.is_enabled(region) {
                let utilization = self.measure_utilization(state, region, loads.get(region), now);
                utilizations.insert(region.clone(), utilization);
            }
        }
        utilizations
    }

    /// Returns the utilization of one region, and records the time if its `load` has a value for one of its limits.
    fn measure_utilization(
        &mut self,
        state: &State,
        region: &RegionId,
        load: Option<&BalancerLoad>,
        now: Instant,
    ) -> Utilization {
        let last_report_at = self.last_report_at.entry(region.clone()).or_insert(now);
        let Some(limits) = stepped_limits(state, region) else { return Utilization::Unknown };

        if let Some(load) = load
            && let Some((ratio, _)) = highest_load_ratio(&limits, load)
        {
            *last_report_at = now;
            Utilization::Ratio(ratio)
        } else if now - *last_report_at < REPORT_TIMEOUT {
            Utilization::Stale
        } else {
            Utilization::Unknown
        }
    }

    /// Raises the utilizations so that pools with manual failback step towards the shares that `errors` wants. Such a
    /// share acts as one more limit.
    fn add_error_limits(&self, utilizations: &mut BTreeMap<RegionId, Utilization>) {
        for (region, &wanted) in &self.by_errors {
            let Some(utilization) = utilizations.get_mut(region) else { continue };
            let kept = share_of(&self.manual.shares, region);
            *utilization = utilization.at_least(f64::from(kept) / f64::from(wanted));
        }
    }

    /// Raises the share that `errors` sets to that of the small steps, in regions whose pools all have manual failback.
    fn pace_regions_without_ordinary_pools(&mut self, state: &State) {
        for (region, kept) in &mut self.by_errors {
            let mut pools = state.config.pools.values().filter(|pool| pool.reaches(region));
            if pools.all(|pool| state.has_manual_failback(&pool.id))
                && let Some(&manual) = self.manual.shares.get(region)
            {
                *kept = manual.max(*kept);
            }
        }
    }
}

/// Returns the limits of a region that move traffic in small steps, or `None` if it has none.
fn stepped_limits(state: &State, region: &RegionId) -> Option<LoadLimits> {
    let mut limits = state.config.regions.get(region)?.limits?;
    limits.errors_per_mille = None;
    (limits != LoadLimits::default()).then_some(limits)
}

/// Describes the limits that are exceeded, or returns `None` if there are none.
fn exceeded_limits(state: &State, loads: &RegionLoads) -> Option<String> {
    let mut exceeded = Vec::new();
    for (id, load) in loads {
        let Some(region) = state.config.regions.get(id) else { continue };
        let Some(limits) = region.limits else { continue };

        // The description has the error rate on which `errors` has acted.
        let mut load = *load;
        if let Some(latest) = load.latest_errors {
            load.errors_permille = latest.permille;
        }
        if let Some((ratio, description)) = highest_load_ratio(&limits, &load)
            && ratio > 1.0
        {
            exceeded.push(format!("{id} has {description}"));
        }
    }
    if exceeded.is_empty() { None } else { Some(exceeded.join(", ")) }
}
