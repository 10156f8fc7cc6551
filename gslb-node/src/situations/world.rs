//! The clients and servers of a situation, and the ideal operator. Nothing here uses a rule of the product.

use super::situation::{Kind, Policy, REGIONS_MAX, Situation};
use crate::probe::simulated::{Counters, Dice, Servers};
use crate::probe::{Evidence, Failure, Observation, Passed};
use gslb_model::Check;
use gslb_tools::random::Random;
use std::time::Duration;

/// The number of caches of each continent. Each holds one region.
const CACHES: usize = 40;
/// The timeout of probes and of clients. A load balancer counts no error if a client gives up.
const TIMEOUT_S: f64 = 3.0;
const CONNECTION_LIFETIME_S: f64 = 600.0;

pub(super) type PerRegion = [f64; REGIONS_MAX];

/// The shares of the regions in the answers to each continent.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) struct Answers {
    pub(super) shares: [PerRegion; REGIONS_MAX],
    pub(super) ttl_s: u64,
}

/// The requests of the clients in one second, without their retries.
#[derive(Clone, Copy, Default)]
pub(super) struct Traffic {
    pub(super) requests: f64,
    pub(super) failed: f64,
    /// The failed requests that probes or the counters of load balancers can show.
    pub(super) visibly_failed: f64,
}

/// The effects of all causes in one second.
#[derive(Clone, Copy, Default)]
struct Effects {
    /// The requests per second of each continent, and the share of them that fails in any region.
    demand: PerRegion,
    doomed: PerRegion,
    /// The share of the requests that each region fails, and the part of it that a move can avoid.
    errors: PerRegion,
    release: PerRegion,
    delay_s: PerRegion,
    latency_s: PerRegion,
    stray: PerRegion,
    is_down: [bool; REGIONS_MAX],
}

pub(super) struct World<'s> {
    situation: &'s Situation,
    /// The probes and the caches have separate random numbers, so that all runs of a situation draw the same caches.
    dice: Dice,
    cache_dice: Dice,
    effects: Effects,
    usual: [PerRegion; REGIONS_MAX],
    /// The caches that expire in each second, each with its continent and region.
    expiries: Vec<Vec<(usize, usize)>>,
    /// The share of each continent's caches, and of its kept connections, in each region.
    cached: [PerRegion; REGIONS_MAX],
    connected: [PerRegion; REGIONS_MAX],
    failing: PerRegion,
    is_overloaded: [bool; REGIONS_MAX],
    counters: [Counters; REGIONS_MAX],
    pub(super) requests: f64,
    pub(super) failed: f64,
    pub(super) last_second: Traffic,
}

impl<'s> World<'s> {
    pub(super) fn new(situation: &'s Situation) -> Self {
        let count = situation.regions.len();
        let usual = std::array::from_fn(|at| situation.usual(at % count));
        let mut world = Self {
            situation,
            dice: Dice(Random::new(!situation.seed)),
            cache_dice: Dice(Random::new(situation.seed + (1 << 40))),
            effects: Effects::default(),
            usual,
            expiries: vec![Vec::new(); (situation.end_s() + situation.ttl_s) as usize + 1],
            cached: Default::default(),
            connected: usual,
            failing: PerRegion::default(),
            is_overloaded: Default::default(),
            counters: Default::default(),
            requests: 0.0,
            failed: 0.0,
            last_second: Traffic::default(),
        };
        for (continent, shares) in usual.iter().enumerate().take(count) {
            for cache in 0..CACHES {
                world.fill(continent, shares, cache * situation.ttl_s as usize / CACHES);
            }
        }
        world
    }

    fn fill(&mut self, continent: usize, shares: &PerRegion, until_s: usize) {
        let (mut region, mut rest) = (0, self.cache_dice.unit() - shares[0]);
        while rest > 0.0 && region + 1 < self.situation.regions.len() {
            region += 1;
            rest -= shares[region];
        }
        self.cached[continent][region] += 1.0 / CACHES as f64;
        self.expiries[until_s].push((continent, region));
    }

    fn apply_causes(&mut self, second: u64) {
        let Situation { regions, causes, usual_errors, .. } = self.situation;
        let (count, mut now) = (regions.len(), Effects::default());
        now.errors = [*usual_errors; REGIONS_MAX];
        regions.iter().zip(&mut now.demand).for_each(|(it, demand)| *demand = it.demand);
        let is_near =
            |during: &std::ops::Range<u64>| during.start <= second && second < during.end + 200;
        for cause in causes.iter().filter(|it| is_near(&it.during_s)) {
            let (at, strength) = (cause.region, cause.strength(second, 0));
            let size = cause.size * strength;
            let load: f64 = (0..count).map(|it| regions[it].demand * self.usual[it][at]).sum();
            let clients = (0..count).filter(|it| self.usual[*it][at] > 0.0);
            match cause.kind {
                Kind::BadRelease => now.release[at] += size,
                Kind::Burst => now.errors[at] += size,
                Kind::Overload => clients.for_each(|it| {
                    let growth = (regions[at].capacity * cause.size / load - 1.0) * strength;
                    now.demand[it] = now.demand[it].max(regions[it].demand * (1.0 + growth));
                }),
                Kind::WarmUp => {
                    now.delay_s[at] += size;
                    now.delay_s[(at + 1) % count] += cause.size * cause.strength(second, 180);
                }
                Kind::StrayClient => now.stray[at] += size * load.max(regions[at].demand),
                Kind::Scanner => now.stray[at] += size,
                Kind::ErrorsEverywhere => now.errors.iter_mut().for_each(|it| *it += size),
                Kind::ErrorsFollowClients => now.doomed[at] += size,
                Kind::SharedDatabase => (0..count).for_each(|it| {
                    now.delay_s[(at + it) % count] +=
                        cause.size * cause.strength(second, 20 * it as u64);
                }),
                Kind::Latency => now.latency_s[at] += size,
                Kind::Outage | Kind::PlannedStop => now.is_down[at] |= strength > 0.0,
                Kind::Restart | Kind::Drain | Kind::Drill | Kind::LowerWeight => {}
            }
        }
        self.effects = now;
    }

    fn age_balancers(&mut self, second: u64) {
        let is_reloaded =
            self.situation.reload_s.is_some_and(|period| second.is_multiple_of(period));
        for counters in &mut self.counters {
            if is_reloaded && self.situation.keeps_counters {
                counters.uptime_s = 0;
            } else if is_reloaded {
                *counters = Counters::default();
            }
            counters.uptime_s += 1;
        }
    }

    fn response_s(&self, region: usize) -> f64 {
        let Effects { delay_s, latency_s, .. } = &self.effects;
        self.situation.regions[region].usual_s + delay_s[region] + latency_s[region]
    }

    /// Counts the `load` requests of one second in a region, of which the share `failing` ends with an error.
    fn count_requests(&mut self, region: usize, load: f64, failing: f64) {
        let (is_down, response_s) = (self.effects.is_down[region], self.response_s(region));
        // The response times scatter by about a third around their median.
        let in_time = 1.0 / (1.0 + (response_s / TIMEOUT_S).powi(6));
        let failed = load * if is_down { 1.0 } else { 1.0 - in_time * (1.0 - failing) };
        self.requests += load;
        self.failed += failed;

        let fails_probes = is_down || response_s >= TIMEOUT_S;
        let counted = if self.situation.has_balancers { load * failing } else { 0.0 };
        self.last_second.requests += load;
        self.last_second.failed += failed;
        self.last_second.visibly_failed += if fails_probes { failed } else { counted };
    }

    /// Sends the requests of one second. Returns the share of the clients that are away from their usual region.
    pub(super) fn advance(&mut self, second: u64, answers: &Answers) -> f64 {
        self.apply_causes(second);
        self.age_balancers(second);
        self.last_second = Traffic::default();
        for (continent, region) in std::mem::take(&mut self.expiries[second as usize]) {
            self.cached[continent][region] -= 1.0 / CACHES as f64;
            self.fill(continent, &answers.shares[continent], (second + answers.ttl_s) as usize);
        }
        let Situation { regions, keeps_connections: kept, retries, .. } = self.situation;
        let (now, mut away, mut total) = (self.effects, 0.0, 0.0);
        for (at, region) in regions.iter().enumerate() {
            let (mut load, mut doomed, mut from) = (0.0, 0.0, 0);
            while from < regions.len() {
                let (cached, connected) = (self.cached[from][at], &mut self.connected[from][at]);
                *connected += (cached - *connected) / CONNECTION_LIFETIME_S;
                let is_cut = now.is_down != [false; REGIONS_MAX];
                *connected = if is_cut { cached } else { *connected };
                let requests =
                    now.demand[from] * (cached * (1.0 - kept) + *connected * kept).max(0.0);
                (load, doomed) = (load + requests, doomed + requests * now.doomed[from]);
                away += regions[from].demand
                    * (self.usual[from][at] - answers.shares[from][at]).max(0.0);
                from += 1;
            }
            let offered = load * (1.0 + retries * self.failing[at]);
            let served = (region.capacity / offered).min(1.0);
            let errors = now.errors[at] + now.release[at] + doomed / load.max(1e-9);
            let failing = 1.0 - served * (1.0 - errors.min(1.0));
            (self.failing[at], self.is_overloaded[at]) = (failing, served < 1.0);
            self.count_requests(at, load, failing);
            total += region.demand;
            if !now.is_down[at] {
                let errors = self.dice.poisson(offered * failing + now.stray[at]);
                let successes = self.dice.poisson(offered * (1.0 - failing));
                self.counters[at].requests += successes + errors;
                self.counters[at].errors += errors;
            }
        }
        away / total
    }

    /// Returns the answers that an operator who knows the causes would choose. Clients leave a region that has a
    /// problem, as long as the other regions have spare capacity.
    pub(super) fn ideal_answers(&self) -> Answers {
        let (now, regions) = (&self.effects, &self.situation.regions);
        let mut room = PerRegion::default();
        for (at, it) in regions.iter().enumerate() {
            let is_bad = now.is_down[at] || now.release[at] > 0.02 || now.latency_s[at] > 0.5;
            room[at] = if is_bad { 0.0 } else { it.capacity * 0.9 };
        }
        let mut answers = Answers { ttl_s: self.situation.ttl_s, ..Answers::default() };
        let all = || 0..regions.len();
        for at in all() {
            let load: f64 = all().map(|from| now.demand[from] * self.usual[from][at]).sum();
            let kept = (room[at] / load.max(1e-9)).min(1.0);
            all().for_each(|from| answers.shares[from][at] = self.usual[from][at] * kept);
            room[at] -= load * kept;
        }
        for from in all() {
            let shares = &mut answers.shares[from];
            let mut rest = 1.0 - shares.iter().sum::<f64>();
            let order = self.situation.order(from);
            for at in order.clone() {
                let taken = rest.min(room[at] / now.demand[from]);
                (shares[at], rest) = (shares[at] + taken, rest - taken);
                room[at] -= taken * now.demand[from];
            }
            let mut working = order.filter(|at| !now.is_down[*at]);
            if self.situation.policy == Policy::Weighted && now.is_down == [false; REGIONS_MAX] {
                let lost: PerRegion =
                    std::array::from_fn(|at| (self.usual[from][at] - shares[at]).max(0.0));
                let sum = lost.iter().sum::<f64>().max(1e-9);
                all().for_each(|at| shares[at] += rest * lost[at] / sum);
            } else {
                shares[working.next().unwrap_or(0)] += rest;
            }
        }
        answers
    }
}

impl Servers for World<'_> {
    fn probe(&mut self, node: usize, region: usize, check: &Check) -> Observation {
        let mut took = if node == region { 0.002 } else { 0.18 };
        if !matches!(check, Check::Balancer(_)) {
            took += self.response_s(region) * self.dice.log_normal(0.1);
            took += 0.9 * f64::from(self.dice.unit() < self.situation.tail);
            took += 1.2 * f64::from(self.situation.page_shows_load && self.is_overloaded[region]);
        }
        let (evidence, took) = match self.effects.is_down[region] {
            true => (Evidence::Refusal, 0.1),
            false if took >= TIMEOUT_S => (Evidence::Silence, TIMEOUT_S),
            false => {
                return Observation::passed(Passed::with_reason(""), Duration::from_secs_f64(took));
            }
        };
        Observation::failed(
            Failure { reason: String::new(), evidence },
            Duration::from_secs_f64(took),
        )
    }

    fn counters(&self, region: usize) -> Counters {
        self.counters[region]
    }
}
