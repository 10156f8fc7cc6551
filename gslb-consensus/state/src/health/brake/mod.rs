//! The mass-failure brake. When every region of a pool fails at once, the cause is more likely the probing nodes than
//! the endpoints.
//!
//! ```text
//!         simultaneous failures exceed the threshold in *each* region
//!  off ------------------------------------------------------------------> braked
//!   ^  \                                                                  /  |
//!   |   +--- failures stay below the threshold for one window, -----------+   | an operator accepts, or the nodes
//!   |        or all recover: remaining failures are applied                   | confirm it and there is a fallback
//!   |                                                                        v
//!   +----------------------- the window is over ------------------------ accepted
//! ```
//!
//! Failures count as simultaneous if they occur within one time window. The window is derived from the slowest
//! monitor's interval, timeout and thresholds, so that it covers verdicts with a common cause.
//!
//! While a pool is braked, endpoints that failed in that window count as up again, no endpoint goes down, and all
//! recoveries apply. Once the frozen results are accepted, all verdicts apply.
//!
//! The brake ignores regions that had no endpoint up. If only one region is left, there is nothing to compare, and the
//! brake does not engage. So the failure of one region, or of all but one, takes effect immediately. If the load of a
//! failed region later overloads a second region, the first region stays out of service.
//!
//! A pool with a fallback is not braked if the unconfirmed failures in each region stay within the brake's threshold. An
//! endpoint with `monitor = false` counts as a fallback.

mod accept;
mod confirmed;
mod held;
mod lasting;

pub use accept::AcceptBrake;
pub use held::{HeldFailure, HeldFailures};

use crate::schedule::Trigger;
use crate::{Health, OldFeature, State};
use gslb_model::limits::{BRAKE_ACCEPTED_MS, BRAKE_WINDOW_MS_MAX};
use gslb_model::{Endpoint, EndpointId, Pool, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Brake {
    pub since_ms: u64,
    /// Time at which the probe results were accepted, in ms of cluster time. `None` while they are frozen.
    pub accepted_ms: Option<u64>,
    /// Time at which the brake is released, set once failures drop below the threshold. The delay gives the remaining
    /// endpoints time to recover too.
    pub ends_ms: Option<u64>,
}

/// The mass-failure brakes of all pools, and the recent endpoint failures.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Brakes {
    /// The brake of each pool whose probe results are frozen, or were frozen and recently accepted.
    pub pools: BrakedPools,
    /// Times of recent endpoint failures, in cluster time (ms since 1970).
    pub(crate) recent_failures: RecentFailures,
}

owned_table! {
    pub struct BrakedPools(BTreeMap<PoolId, Brake>);
}

owned_table! {
    pub struct RecentFailures(BTreeMap<EndpointId, u64>);
}

impl Brakes {
    /// Returns the time at which the mass-failure brake froze a pool's health, or `None` if it is not frozen.
    pub fn since(&self, pool: &PoolId) -> Option<u64> {
        self.pools.get(pool).filter(|brake| brake.accepted_ms.is_none()).map(|brake| brake.since_ms)
    }
}

/// How far the simultaneous failures of a pool reach, compared with the threshold of its brake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FailureExtent {
    /// The failures in at least one region are within the threshold, or fewer than two regions had an endpoint up.
    Partial,
    /// The failures exceed the threshold in every region, but the probing nodes may be at fault.
    Doubtful,
    /// The failures exceed the threshold in every region, and enough of them are confirmed. In each region, the
    /// unconfirmed failures are within the threshold.
    Confirmed,
}

/// The endpoints of one region, as the brake counts them. Each number includes the next one.
#[derive(Default)]
struct RegionFailures {
    /// The endpoints that were up at some time in the window.
    were_up: u32,
    /// The endpoints that are down now, or are voted down.
    failing: u32,
    /// The endpoints whose failure is not confirmed.
    unconfirmed: u32,
}

impl RegionFailures {
    fn failing_exceed(&self, percent: u32) -> bool {
        self.failing * 100 > self.were_up * percent
    }

    fn unconfirmed_exceed(&self, percent: u32) -> bool {
        self.unconfirmed * 100 > self.were_up * percent
    }
}

/// An endpoint and the health that results from its votes (`true` for up).
pub(crate) type HealthChange = (EndpointId, bool);

/// Allowance for reporting delays that are unrelated to the endpoints, in ms.
const REPORT_DELAY_MS: u64 = 1_000;

impl State {
    /// Filters the pending health changes in `due` through the pool's mass-failure brake. Returns the changes to apply,
    /// including any that the brake adds. The pools of one command share `is_pruned`, because pruning reads all failures.
    pub(crate) fn apply_brake(
        &mut self,
        pool: &Pool,
        due: Vec<HealthChange>,
        is_pruned: &mut bool,
    ) -> Vec<HealthChange> {
        // An acceptance suspends the brake for a while.
        let accepted_ms = self.brakes.pools.get(&pool.id).and_then(|brake| brake.accepted_ms);
        if let Some(accepted_ms) = accepted_ms {
            if self.time_ms.saturating_sub(accepted_ms) <= BRAKE_ACCEPTED_MS {
                return due;
            }
            self.brakes_mut().remove(&pool.id);
        }

        // Only a new failure can engage the brake.
        let is_braked = self.brakes.since(&pool.id).is_some();
        if !is_braked && !due.iter().any(|(id, up)| !*up && self.has_health(id, true)) {
            return due;
        }

        if !*is_pruned {
            *is_pruned = true;
            self.prune_recent_failures();
        }
        let since_ms = self.time_ms.saturating_sub(self.window_ms(pool));
        let extent = self.failure_extent(pool, since_ms);

        // The failures are real, and clients have somewhere else to go. Accepting the votes commits all changes.
        if extent == FailureExtent::Confirmed && self.has_last_resort(pool) {
            self.accept_votes(pool);
            return Vec::new();
        }

        let is_mass_failure = extent != FailureExtent::Partial;
        if !is_braked {
            if !is_mass_failure {
                return due;
            }
            self.note_start_of_held_failures(&due);
            return self.engage_brake(pool, due, since_ms);
        }

        self.note_start_of_held_failures(&due);
        if is_mass_failure {
            // The failures may have returned while a release was pending. The check has then passed in between, so it
            // does not explain the failures that have lasted throughout.
            let was_ending =
                self.brakes.pools.get(&pool.id).is_some_and(|brake| brake.ends_ms.is_some());
            if was_ending && due.iter().any(|change| self.is_new_failure(change)) {
                self.commit_lasting_failures(pool);
            }
            self.set_brake_release(&pool.id, None);
        } else if self.schedule_brake_release(pool) {
            self.commit_lasting_failures(pool);
            self.brakes_mut().remove(&pool.id);
            return self.voted_changes(pool);
        }
        self.changes_passing_brake(due, since_ms)
    }

    /// Returns the changes that apply in a frozen pool: all recoveries, and the failures of endpoints that have not
    /// been up since `since_ms`.
    fn changes_passing_brake(&self, due: Vec<HealthChange>, since_ms: u64) -> Vec<HealthChange> {
        due.into_iter().filter(|(id, up)| *up || !self.was_up_since(id, since_ms)).collect()
    }

    /// Returns whether clients can be sent elsewhere if all monitored endpoints of a pool fail.
    fn has_last_resort(&self, pool: &Pool) -> bool {
        let is_grouped_with_other_pools = self.config.names.index().groups_of(&pool.id).is_some();
        self.config.has_fallback(&pool.id)
            || is_grouped_with_other_pools
            || pool.endpoints.iter().any(|endpoint| !pool.is_monitored(endpoint))
    }

    /// Schedules the release of a mass-failure brake whose failures have dropped below the threshold. An existing
    /// release time stays.
    ///
    /// Returns `true` if the brake can be released now, because it holds no failure or because the endpoints have had
    /// time to recover.
    fn schedule_brake_release(&mut self, pool: &Pool) -> bool {
        if self.failing_by_vote(pool).next().is_none() {
            return true;
        }

        let scheduled_ms = self.brakes.pools.get(&pool.id).and_then(|brake| brake.ends_ms);
        let ends_ms = scheduled_ms.unwrap_or(self.time_ms.saturating_add(self.recovery_ms(pool)));
        self.set_brake_release(&pool.id, Some(ends_ms));
        ends_ms <= self.time_ms
    }

    /// Returns the time within which endpoints with a common failure recover, in ms.
    pub fn recovery_ms(&self, pool: &Pool) -> u64 {
        // Allow one more probe interval, because an endpoint in its cooldown (the minimum down time) is probed only at
        // the normal interval.
        let interval_ms = self.config.monitors_in(pool).map(|monitor| monitor.interval_ms).max();
        self.window_ms(pool).saturating_add(interval_ms.unwrap_or_default())
    }

    fn set_brake_release(&mut self, pool: &PoolId, ends_ms: Option<u64>) {
        if self.brakes.pools.get(pool).is_some_and(|brake| brake.ends_ms != ends_ms)
            && let Some(brake) = self.brakes_mut().get_mut(pool)
        {
            brake.ends_ms = ends_ms;
        }
    }

    /// Returns when the next mass-failure brake is due for release, in cluster time (ms since 1970).
    pub(crate) fn next_release_ms(&self) -> Option<u64> {
        self.brakes.pools.values().filter_map(|brake| brake.ends_ms).min()
    }

    /// Releases the mass-failure brakes whose release time has been reached in cluster time.
    pub(crate) fn release_brakes(&mut self) {
        let mut due = Vec::new();
        for (pool, brake) in self.brakes.pools.iter() {
            if brake.ends_ms.is_some_and(|ends_ms| ends_ms <= self.time_ms) {
                due.push(pool.clone());
            }
        }

        self.reevaluate_brakes(&due);
        self.settle_ids(Trigger::FailuresKnown, &due);
    }

    /// Runs [`Self::apply_brake`] again for these pools, without new votes. Skips the pools that no longer exist.
    fn reevaluate_brakes(&mut self, ids: &[PoolId]) {
        let config = Arc::clone(&self.config);
        let pools = ids.iter().filter_map(|id| config.pools.get(id));
        self.reevaluate_pools(pools.map(Arc::as_ref));
    }

    /// Returns the length of the time window in which failures count as simultaneous, in ms.
    pub(crate) fn window_ms(&self, pool: &Pool) -> u64 {
        let probes = self.config.monitors_in(pool).flat_map(|monitor| self.config.leaves(monitor));
        let slowest = probes.map(|probe| probe.verdict_spread_ms()).max().unwrap_or_default();
        slowest.saturating_add(REPORT_DELAY_MS).min(BRAKE_WINDOW_MS_MAX)
    }

    /// Engages a pool's mass-failure brake, and returns the changes to apply. These are the changes in `due` that pass
    /// the brake, and a change to up for each endpoint that has failed since `since_ms`.
    fn engage_brake(
        &mut self,
        pool: &Pool,
        due: Vec<HealthChange>,
        since_ms: u64,
    ) -> Vec<HealthChange> {
        let mut changes = self.changes_passing_brake(due, since_ms);

        // The earlier failures in the window probably have the same cause, so they are reverted.
        let changing: BTreeSet<&EndpointId> = changes.iter().map(|(id, _)| id).collect();
        let mut restored = Vec::new();
        for endpoint in &pool.endpoints {
            let id = &endpoint.id;
            let failed_in_window = self.has_health(id, false) && self.was_up_since(id, since_ms);
            if failed_in_window && !changing.contains(id) {
                restored.push((id.clone(), true));
            }
        }
        changes.extend(restored);

        let brake = Brake { since_ms: self.time_ms, accepted_ms: None, ends_ms: None };
        self.brakes_mut().insert(pool.id.clone(), brake);

        // Reverted failures cause no slow start. Before format generation 17, their failovers are cancelled too.
        self.forget_outages(&pool.id);
        self.cancel_failovers_before_active_sites(&pool.id, since_ms);
        changes
    }

    /// Classifies the failures of a pool by whether they exceed its threshold in every region. It counts the endpoints
    /// that are failing now and those that failed since `since_ms`.
    fn failure_extent(&self, pool: &Pool, since_ms: u64) -> FailureExtent {
        let regions = self.count_failures_by_region(pool, since_ms);
        let percent = u32::from(pool.brake.percent());

        // A single region has nothing to be compared with.
        if regions.len() < 2 || !regions.values().all(|region| region.failing_exceed(percent)) {
            FailureExtent::Partial
        } else if regions.values().any(|region| region.unconfirmed_exceed(percent)) {
            FailureExtent::Doubtful
        } else {
            FailureExtent::Confirmed
        }
    }

    /// Counts the failures among the endpoints that have been up since `since_ms`. Omits the endpoints that no node can
    /// probe, and the regions in which no endpoint counts.
    fn count_failures_by_region<'p>(
        &self,
        pool: &'p Pool,
        since_ms: u64,
    ) -> BTreeMap<&'p RegionId, RegionFailures> {
        let mut regions: BTreeMap<&RegionId, RegionFailures> = BTreeMap::new();
        for endpoint in &pool.endpoints {
            let id = &endpoint.id;
            if !self.was_up_since(id, since_ms) {
                continue;
            }
            let has_verdict = self.health.agreed.get(id).is_none_or(Health::has_verdict);
            if !has_verdict && self.live_votes(id).next().is_none() {
                continue;
            }

            let region = regions.entry(&endpoint.region).or_default();
            region.were_up += 1;
            if self.has_health(id, false) || self.voted_in_pool(pool, endpoint) == Some(false) {
                region.failing += 1;
                if !self.is_confirmed(id) {
                    region.unconfirmed += 1;
                }
            }
        }
        regions
    }

    /// Returns whether an endpoint is up now or was still up at `since_ms`.
    fn was_up_since(&self, id: &EndpointId, since_ms: u64) -> bool {
        let failed_at = self.brakes.recent_failures.get(id);
        self.has_health(id, true) || failed_at.is_some_and(|at_ms| *at_ms >= since_ms)
    }

    /// Returns whether an endpoint's committed health equals `up`. Returns `false` if it has no committed health.
    fn has_health(&self, id: &EndpointId, up: bool) -> bool {
        self.health.agreed.get(id).is_some_and(|health| health.up == up)
    }

    /// Returns the endpoints of a pool that are voted down but that the mass-failure brake keeps up.
    pub fn held_by_brake(&self, id: &PoolId) -> Vec<&EndpointId> {
        match (self.config.pools.get(id), self.brakes.since(id)) {
            (Some(pool), Some(_)) => self.failing_by_vote(pool).collect(),
            _ => Vec::new(),
        }
    }

    /// Returns the endpoints of a pool whose committed health is up but whose votes are down.
    fn failing_by_vote<'p>(&self, pool: &'p Pool) -> impl Iterator<Item = &'p EndpointId> {
        pool.endpoints
            .iter()
            .filter(|endpoint| self.has_health(&endpoint.id, true))
            .filter(move |endpoint| self.voted_in_pool(pool, endpoint) == Some(false))
            .map(|endpoint| &endpoint.id)
    }

    /// Returns whether the votes put an endpoint up or down, or `None` if they decide nothing.
    fn voted_in_pool(&self, pool: &Pool, endpoint: &Endpoint) -> Option<bool> {
        // A pause freezes what is known about an endpoint. A held failure must not look like a recovery, or the
        // clients would be sent to the paused region.
        if self.has(OldFeature::PausedHeldFailures)
            && self.held.contains_key(&endpoint.id)
            && self.is_probe_paused(&endpoint.id)
        {
            return Some(false);
        }
        self.voted_health(&endpoint.id, self.config.monitor_of(pool, endpoint)?)
    }

    /// Returns the health that results from the votes, for each endpoint of a pool. Omits endpoints whose votes decide
    /// nothing.
    pub(super) fn voted_changes(&self, pool: &Pool) -> Vec<HealthChange> {
        let mut changes = Vec::new();
        for endpoint in &pool.endpoints {
            if let Some(up) = self.voted_in_pool(pool, endpoint) {
                changes.push((endpoint.id.clone(), up));
            }
        }
        changes
    }

    /// Records that an endpoint has just failed, so that the brake can count it with later failures.
    pub(super) fn note_recent_failure(&mut self, id: &EndpointId) {
        let now_ms = self.time_ms;
        self.recent_failures_mut().insert(id.clone(), now_ms);
    }

    /// Forgets an endpoint's failure, so that the brake can neither count nor revert it.
    pub(super) fn forget_recent_failure(&mut self, id: &EndpointId) {
        if self.brakes.recent_failures.contains_key(id) {
            self.recent_failures_mut().remove(id);
        }
    }

    /// Forgets the failures that are older than the longest possible window.
    fn prune_recent_failures(&mut self) {
        let since = self.time_ms.saturating_sub(BRAKE_WINDOW_MS_MAX);
        if self.brakes.recent_failures.values().any(|at| *at < since) {
            self.recent_failures_mut().retain(|_, at| *at >= since);
        }
    }

    /// Drops the mass-failure brakes of removed or unmonitored pools after a configuration change, and re-evaluates the
    /// remaining brakes.
    pub(crate) fn reconcile_brakes(&mut self) {
        if !self.has(OldFeature::Brake) || self.brakes.pools.is_empty() {
            return;
        }
        let config = Arc::clone(&self.config);
        self.brakes_mut()
            .retain(|id, _| config.pools.get(id).is_some_and(|pool| pool.monitor.is_some()));

        // If the new configuration brings the failures below the threshold, release the brake without delay. Otherwise,
        // the re-evaluation cancels the release.
        let now_ms = self.time_ms;
        for brake in self.brakes_mut().values_mut() {
            if brake.accepted_ms.is_none() && brake.ends_ms.is_none() {
                brake.ends_ms = Some(now_ms);
            }
        }

        let braked: Vec<PoolId> = self.brakes.pools.keys().cloned().collect();
        self.reevaluate_brakes(&braked);
    }

    fn brakes_mut(&mut self) -> &mut BTreeMap<PoolId, Brake> {
        &mut Arc::make_mut(&mut self.brakes).pools.0
    }

    fn recent_failures_mut(&mut self) -> &mut BTreeMap<EndpointId, u64> {
        &mut Arc::make_mut(&mut self.brakes).recent_failures.0
    }
}
