//! The brake on failures that hit every region of a pool at once: then the fault is more likely with
//! who looks than with all that is looked at.
//!
//! ```text
//!         at once more than the share of *each* region falls
//!  off ------------------------------------------------------------------> braked
//!   ^  \                                                                  /  |
//!   |   +--- fewer fall for the time that verdicts of one cause take, ----+   | an operator accepts, or the nodes
//!   |        or nothing does: what still falls is followed                    | confirm it and there is a fallback
//!   |                                                                        v
//!   +----------------------- the window is over ------------------------ accepted
//! ```
//!
//! At once is within the time by which two verdicts of one cause can lie apart, by the monitor's own
//! interval, timeout and thresholds. Braked: what fell in that time counts as up again, nothing of the
//! pool goes down, all recoveries are followed. Accepted: everything is followed. A region that had nothing
//! up before plays no part; with one region left there is nothing to compare, and the brake holds nothing.
//! So a region that dies alone, and all but one that die, are followed at once; and when the load of one
//! that died breaks another one later, the dead one stays out.
//!
//! A pool with a fallback is not held if no more than the share of any region is in doubt. In doubt is an endpoint that
//! falls, unless nodes of two sites confirm that it is down, or all that probe it where the nodes have one site.

use crate::{Generation, State};
use gslb_model::limits::{BRAKE_ACCEPTED_MS, BRAKE_WINDOW_MS_MAX};
use gslb_model::{Check, EndpointId, Monitor, Pool, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Brake {
    pub since_ms: u64,
    /// When an operator said that it is true what the probing nodes say.
    pub accepted_ms: Option<u64>,
    /// When it ends, for fewer would fall by now: what comes back first says nothing of the rest yet.
    pub ends_ms: Option<u64>,
}

/// The brakes, and what fell lately.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Brakes {
    /// Pools whose verdicts are frozen, or were and are followed.
    pub pools: BTreeMap<PoolId, Brake>,
    /// When endpoints went down lately, agreed ms since 1970.
    pub(crate) fallen: BTreeMap<EndpointId, u64>,
}

impl Brakes {
    /// Since when the verdicts of a pool are frozen; none: they are not.
    pub fn since(&self, pool: &PoolId) -> Option<u64> {
        self.pools.get(pool).filter(|brake| brake.accepted_ms.is_none()).map(|brake| brake.since_ms)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outage {
    /// No more than its share of some region.
    Partial,
    /// More of every region; the fault may be with who looks.
    Doubtful,
    /// More of every region, and no more than the share of any is in doubt.
    Confirmed,
}

/// What votes make of an endpoint whose health they change.
pub(crate) type Due = (EndpointId, bool);

/// By how much a report may come later than the one before it for no reason of the endpoints, ms.
const REPORT_MS: u64 = 1_000;

impl State {
    /// What of `due` is followed in a pool, and what else the brake changes.
    pub(crate) fn brake(&mut self, pool: &Pool, monitor: &Monitor, due: Vec<Due>) -> Vec<Due> {
        let mut is_braked = false;
        if let Some(brake) = self.brakes.pools.get(&pool.id) {
            match brake.accepted_ms {
                Some(at) if self.time_ms.saturating_sub(at) <= BRAKE_ACCEPTED_MS => return due,
                Some(_) => drop(Arc::make_mut(&mut self.brakes).pools.remove(&pool.id)),
                None => is_braked = true,
            }
        }
        if !is_braked && !due.iter().any(|(id, up)| !*up && self.is_agreed(id, true)) {
            return due;
        }
        self.let_old_falls_go();
        let since_ms = self.time_ms.saturating_sub(self.window_ms(monitor));
        let outage = self.outage(pool, monitor, since_ms);
        if outage == Outage::Confirmed && self.config.has_fallback(&pool.id) {
            self.follow_votes(pool, monitor);
            return Vec::new();
        }
        match (is_braked, outage != Outage::Partial) {
            (false, false) => due,
            (false, true) => self.pull(pool, due, since_ms),
            (true, false) if self.has_passed(pool, monitor) => {
                Arc::make_mut(&mut self.brakes).pools.remove(&pool.id);
                self.all_due(pool, monitor)
            }
            (true, falls) => {
                if falls {
                    self.set_end(&pool.id, None);
                }
                due.into_iter().filter(|(id, up)| *up || !self.is_good(id, since_ms)).collect()
            }
        }
    }

    /// Whether what held the verdicts of a pool is over, now that fewer would fall: nothing does any more, or
    /// by now all had the time to come back.
    fn has_passed(&mut self, pool: &Pool, monitor: &Monitor) -> bool {
        if self.falling(pool, monitor).next().is_none() {
            return true;
        }
        let known = self.brakes.pools.get(&pool.id).and_then(|brake| brake.ends_ms);
        // What is held down by its cooldown is probed at the usual pace, and may be seen so much later.
        let takes_ms = self.window_ms(monitor).saturating_add(monitor.interval_ms);
        let ends_ms = known.unwrap_or(self.time_ms.saturating_add(takes_ms));
        self.set_end(&pool.id, Some(ends_ms));
        ends_ms <= self.time_ms
    }

    fn set_end(&mut self, pool: &PoolId, ends_ms: Option<u64>) {
        if self.brakes.pools.get(pool).is_some_and(|brake| brake.ends_ms != ends_ms)
            && let Some(brake) = Arc::make_mut(&mut self.brakes).pools.get_mut(pool)
        {
            brake.ends_ms = ends_ms;
        }
    }

    /// When the next brake ends by time, agreed ms since 1970.
    pub(crate) fn next_release_ms(&self) -> Option<u64> {
        self.brakes.pools.values().filter_map(|brake| brake.ends_ms).min()
    }

    /// Ends the brakes that are due by agreed time.
    pub(crate) fn release_brakes(&mut self) {
        let (now, config) = (self.time_ms, Arc::clone(&self.config));
        let is_due = |brake: &Brake| brake.ends_ms.is_some_and(|at| at <= now);
        let due = self.brakes.pools.iter().filter(|(_, brake)| is_due(brake));
        let due: Vec<PoolId> = due.map(|(pool, _)| pool.clone()).collect();
        for pool in due.iter().filter_map(|id| config.pools.get(id)) {
            self.settle_pool(pool, Vec::new());
        }
    }

    /// Within which time the verdicts of one cause come, ms.
    fn window_ms(&self, monitor: &Monitor) -> u64 {
        let slowest = match &monitor.check {
            Check::Calculated(calculated) => {
                let probes = calculated.of.iter().filter_map(|id| self.config.monitors.get(id));
                probes.map(|probe| probe.apart_ms()).max().unwrap_or_default()
            }
            _ => monitor.apart_ms(),
        };
        slowest.saturating_add(REPORT_MS).min(BRAKE_WINDOW_MS_MAX)
    }

    /// Freezes a pool: what fell since then is up again, as if it had not, and nothing more falls.
    fn pull(&mut self, pool: &Pool, due: Vec<Due>, since_ms: u64) -> Vec<Due> {
        let brake = Brake { since_ms: self.time_ms, accepted_ms: None, ends_ms: None };
        let mut follows: Vec<Due> =
            due.into_iter().filter(|(id, up)| *up || !self.is_good(id, since_ms)).collect();
        let ids = pool.endpoints.iter().map(|endpoint| &endpoint.id);
        let fell = ids.filter(|id| self.is_agreed(id, false) && self.is_good(id, since_ms));
        let known: BTreeSet<&EndpointId> = follows.iter().map(|(id, _)| id).collect();
        let back = fell.filter(|id| !known.contains(id)).map(|id| (id.clone(), true));
        let back: Vec<Due> = back.collect();
        follows.extend(back);
        Arc::make_mut(&mut self.brakes).pools.insert(pool.id.clone(), brake);
        self.forget_outages(&pool.id);
        self.forget_left(&pool.id, since_ms);
        follows
    }

    /// Whether more than the pool's share of each region falls, or fell since then.
    fn outage(&self, pool: &Pool, monitor: &Monitor, since_ms: u64) -> Outage {
        let mut regions: BTreeMap<&RegionId, [u32; 3]> = BTreeMap::new();
        for endpoint in pool.endpoints.iter().filter(|e| self.is_good(&e.id, since_ms)) {
            let [good, falls, doubtful] = regions.entry(&endpoint.region).or_default();
            *good += 1;
            let is_down = self.is_agreed(&endpoint.id, false);
            if is_down || self.wanted(&endpoint.id, monitor) == Some(false) {
                *falls += 1;
                *doubtful += u32::from(!self.is_confirmed(&endpoint.id));
            }
        }
        let share = u32::from(pool.brake.percent());
        let is_beyond = |part: u32, good: u32| part * 100 > good * share;
        if regions.len() < 2 || !regions.values().all(|[good, falls, _]| is_beyond(*falls, *good)) {
            Outage::Partial
        } else if regions.values().any(|[good, _, doubtful]| is_beyond(*doubtful, *good)) {
            Outage::Doubtful
        } else {
            Outage::Confirmed
        }
    }

    /// Whether an endpoint is down whatever the network of one site does: by nodes of two, or by all that probe it where
    /// there is one site.
    fn is_confirmed(&self, id: &EndpointId) -> bool {
        let site = |node: u64| self.sites.get(&node).map_or("", String::as_str);
        let sites: BTreeSet<&str> =
            self.health.probing_nodes.keys().map(|node| site(*node)).collect();
        let (confirmed, others): (Vec<_>, Vec<_>) =
            self.counted(id).partition(|(_, vote)| vote.is_confirmed);
        let confirming: BTreeSet<&str> = confirmed.iter().map(|(node, _)| site(*node)).collect();
        confirming.len() > 1 || (sites.len() == 1 && others.is_empty() && !confirmed.is_empty())
    }

    /// Whether an endpoint is up, or was at that time.
    fn is_good(&self, id: &EndpointId, since_ms: u64) -> bool {
        let fell = self.brakes.fallen.get(id);
        self.is_agreed(id, true) || fell.is_some_and(|at_ms| *at_ms >= since_ms)
    }

    fn is_agreed(&self, id: &EndpointId, up: bool) -> bool {
        self.health.agreed.get(id).is_some_and(|health| health.up == up)
    }

    /// The endpoints of a pool that its probing nodes call down and that the brake holds up.
    pub fn held_by_brake(&self, id: &PoolId) -> Vec<&EndpointId> {
        let Some(pool) = self.config.pools.get(id) else { return Vec::new() };
        let monitor = pool.monitor.as_ref().and_then(|monitor| self.config.monitors.get(monitor));
        let (Some(monitor), Some(_)) = (monitor, self.brakes.since(id)) else { return Vec::new() };
        self.falling(pool, monitor).collect()
    }

    /// The endpoints of a pool that are up by what is agreed, and down by the votes.
    fn falling<'p>(
        &self,
        pool: &'p Pool,
        monitor: &Monitor,
    ) -> impl Iterator<Item = &'p EndpointId> {
        let ids = pool.endpoints.iter().map(|endpoint| &endpoint.id);
        ids.filter(|id| self.is_agreed(id, true) && self.wanted(id, monitor) == Some(false))
    }

    /// What the votes make of each endpoint of a pool.
    pub(super) fn all_due(&self, pool: &Pool, monitor: &Monitor) -> Vec<Due> {
        let ids = pool.endpoints.iter().map(|endpoint| &endpoint.id);
        ids.filter_map(|id| Some((id.clone(), self.wanted(id, monitor)?))).collect()
    }

    fn let_old_falls_go(&mut self) {
        let since = self.time_ms.saturating_sub(BRAKE_WINDOW_MS_MAX);
        if self.brakes.fallen.values().any(|at| *at < since) {
            Arc::make_mut(&mut self.brakes).fallen.retain(|_, at| *at >= since);
        }
    }

    /// Drops the brakes that a new configuration has no pool for, and looks at the others anew.
    pub(crate) fn follow_brakes(&mut self) {
        if self.generation == Generation::FIRST || self.brakes.pools.is_empty() {
            return;
        }
        let config = Arc::clone(&self.config);
        Arc::make_mut(&mut self.brakes)
            .pools
            .retain(|id, _| config.pools.get(id).is_some_and(|pool| pool.monitor.is_some()));
        let now_ms = self.time_ms;
        for brake in Arc::make_mut(&mut self.brakes).pools.values_mut() {
            // If it is by the new configuration that fewer fall, nobody is waited for.
            if (brake.accepted_ms, brake.ends_ms) == (None, None) {
                brake.ends_ms = Some(now_ms);
            }
        }
        let braked: Vec<PoolId> = self.brakes.pools.keys().cloned().collect();
        for pool in braked.iter().filter_map(|id| config.pools.get(id)) {
            self.settle_pool(pool, Vec::new());
        }
    }
}
