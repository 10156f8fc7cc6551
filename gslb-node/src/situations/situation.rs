//! Draws a service and the causes that trouble it.

use crate::probe::simulated::Dice;
use gslb_tools::random::{Random, one_in, pick};
use std::ops::Range;

pub(super) const REGIONS_MAX: usize = 4;
/// The continent of the clients whose nearest region has the same position.
pub(super) const CONTINENTS: [&str; REGIONS_MAX] = ["EU", "NA", "AS", "SA"];
/// The time after the last cause, in which the clients should return.
const AFTERMATH_S: u64 = 600;
/// The earliest start of planned work. The monitors have learned the usual response times by then.
const WORK_START_S: u64 = 400;
/// The time for which a restarted region stays drained.
const WARM_UP_S: u64 = 120;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Policy {
    /// Each continent prefers its own region, and then the following ones.
    Geo,
    /// All clients prefer the first region.
    Failover,
    Weighted,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// A region fails the share `size` of its requests, behind a good health page.
    BadRelease,
    /// The demand of a region's usual clients grows to `size` times its capacity.
    Overload,
    /// Like a bad release, but for a few seconds.
    Burst,
    /// A region takes `size` seconds longer, and the next one does the same three minutes later.
    WarmUp,
    /// A client that ignores DNS adds the share `size` of the demand, and all its requests fail.
    StrayClient,
    /// A scanner or an uptime check sends `size` requests per second to a region, and all of them fail.
    Scanner,
    /// The share `size` of all requests fails, in every region.
    ErrorsEverywhere,
    /// The share `size` of the requests of a region's usual clients fails, wherever they go.
    ErrorsFollowClients,
    /// All regions take `size` seconds longer, starting 20 s apart.
    SharedDatabase,
    /// A region takes `size` seconds longer.
    Latency,
    /// A region refuses all connections.
    Outage,
    /// The nodes restart 30 s apart.
    Restart,
    /// An operator drains a region, and clears the drain afterwards.
    Drain,
    /// An operator stops a drained region, and starts it again.
    PlannedStop,
    /// An operator runs a drill that takes a region out.
    Drill,
    /// An operator lowers the weight of a region to the share `size`, and restores it afterwards.
    LowerWeight,
}

#[derive(Clone, Debug)]
pub(super) struct Cause {
    pub(super) kind: Kind,
    pub(super) region: usize,
    pub(super) size: f64,
    pub(super) during_s: Range<u64>,
    /// The time until the cause has its full size.
    ramp_s: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Region {
    /// The requests per second of the continent with the same position.
    pub(super) demand: f64,
    pub(super) capacity: f64,
    pub(super) usual_s: f64,
}

#[derive(Clone, Debug)]
pub(super) struct Situation {
    pub(super) seed: u64,
    pub(super) policy: Policy,
    pub(super) regions: Vec<Region>,
    pub(super) ttl_s: u64,
    /// The share of the clients that keep their connections for about ten minutes.
    pub(super) keeps_connections: f64,
    /// The number of times that a client repeats a failed request.
    pub(super) retries: f64,
    /// The share of the requests that always fails.
    pub(super) usual_errors: f64,
    /// The share of the health pages that always takes 0.9 s longer.
    pub(super) tail: f64,
    /// Whether the health page waits in the queue of an overloaded region.
    pub(super) page_shows_load: bool,
    pub(super) has_balancers: bool,
    /// The time between two reloads of the load balancers.
    pub(super) reload_s: Option<u64>,
    /// Whether a reload keeps the counters, and restarts only the timer that shows the age of the process.
    pub(super) keeps_counters: bool,
    pub(super) causes: Vec<Cause>,
}

impl Cause {
    /// Returns a release that fails 30 % of the requests of the first region.
    pub(super) fn bad_release(during_s: Range<u64>) -> Self {
        Self { kind: Kind::BadRelease, region: 0, size: 0.3, during_s, ramp_s: 0 }
    }

    fn draw(dice: &mut Dice, regions: usize, earliest_s: u64) -> Self {
        let (kind, size, duration_s, may_ramp) = pick(
            &mut dice.0,
            &[
                (Kind::BadRelease, (0.04, 1.5), (200.0, 900.0), true),
                (Kind::Overload, (1.1, 2.0), (200.0, 900.0), true),
                (Kind::Burst, (0.2, 1.5), (2.0, 20.0), false),
                (Kind::WarmUp, (0.6, 1.2), (20.0, 60.0), false),
                (Kind::StrayClient, (0.03, 0.5), (60.0, 900.0), false),
                (Kind::ErrorsEverywhere, (0.04, 0.5), (100.0, 900.0), true),
                (Kind::ErrorsFollowClients, (0.04, 0.5), (100.0, 900.0), true),
                (Kind::SharedDatabase, (0.8, 2.2), (100.0, 900.0), true),
                (Kind::Latency, (0.6, 2.6), (200.0, 900.0), true),
                (Kind::Outage, (1.0, 1.0), (20.0, 200.0), false),
                (Kind::Restart, (1.0, 1.0), (90.0, 90.0), false),
            ],
        );
        let region = if one_in(&mut dice.0, 2) { 0 } else { dice.0.below(regions) };
        let start_s = earliest_s + dice.0.below(240) as u64;
        let duration_s = dice.between(duration_s.0, duration_s.1) as u64;
        let ramp_s = if may_ramp && one_in(&mut dice.0, 2) { duration_s / 2 } else { 0 };
        let size = dice.between(size.0, size.1);
        Self { kind, region, size, during_s: start_s..start_s + duration_s, ramp_s }
    }

    /// Draws the steps of planned work in a region. An operator stops a region only after its answers have expired.
    fn draw_work(dice: &mut Dice, region: usize, ttl_s: u64) -> Vec<Self> {
        let kind = pick(&mut dice.0, &[Kind::Drain, Kind::Drain, Kind::Drill, Kind::LowerWeight]);
        let start_s = WORK_START_S + dice.0.below(60) as u64;
        let duration_s = dice.between(120.0, 600.0) as u64;
        let size = dice.between(0.05, 0.8);
        let step = |kind, during_s| Self { kind, region, size, during_s, ramp_s: 0 };
        if kind != Kind::Drain {
            return vec![step(kind, start_s..start_s + duration_s)];
        }

        let stop_s = start_s + ttl_s + 5 + dice.0.below(60) as u64;
        let restart_s = stop_s + duration_s;
        vec![
            step(Kind::Drain, start_s..restart_s + WARM_UP_S),
            step(Kind::PlannedStop, stop_s..restart_s),
        ]
    }

    /// Draws errors that last a few seconds, or occur in a region without clients.
    fn draw_harmless(dice: &mut Dice, situation: &Situation) -> Vec<Self> {
        let regions = situation.regions.len();
        let start_s = WORK_START_S + dice.0.below(60) as u64;
        let short_s = start_s..start_s + dice.between(2.0, 20.0) as u64;
        let long_s = start_s..start_s + dice.between(120.0, 600.0) as u64;
        let errors_per_second = dice.between(0.5, 50.0);
        let cause = |kind, region, size, during_s| Self { kind, region, size, during_s, ramp_s: 0 };

        let used = if situation.policy == Policy::Failover { 0 } else { dice.0.below(regions) };
        match dice.0.below(4) {
            0 => vec![cause(Kind::Burst, used, dice.between(0.2, 1.5), short_s)],
            1 => vec![cause(Kind::Scanner, used, errors_per_second, short_s)],
            2 if situation.policy == Policy::Failover => {
                vec![cause(Kind::Scanner, regions - 1, errors_per_second, long_s)]
            }
            // A maintenance page fails the requests of an uptime check.
            _ => {
                let drained_s = long_s.start - situation.ttl_s - 5..long_s.end + 5;
                vec![
                    cause(Kind::Drain, used, 1.0, drained_s),
                    cause(Kind::Scanner, used, errors_per_second, long_s),
                ]
            }
        }
    }

    /// Returns the node that this cause restarts in a second. Nodes are counted from 0.
    pub(super) fn restarted_node(&self, second: u64) -> Option<usize> {
        if self.kind != Kind::Restart || !self.during_s.contains(&second) {
            return None;
        }
        let age_s = second - self.during_s.start;
        age_s.is_multiple_of(30).then_some((age_s / 30) as usize)
    }

    /// Returns the part of its size that the cause has in a second, if it began `delay_s` late.
    pub(super) fn strength(&self, second: u64, delay_s: u64) -> f64 {
        let Range { start, end } = self.during_s;
        if second < start + delay_s || second >= end + delay_s {
            return 0.0;
        }
        ((second + 1 - start - delay_s) as f64 / (self.ramp_s + 1) as f64).min(1.0)
    }
}

impl Situation {
    pub(super) fn draw(seed: u64) -> Self {
        let dice = &mut Dice(Random::new(seed));
        let policy =
            pick(&mut dice.0, &[Policy::Geo, Policy::Geo, Policy::Failover, Policy::Weighted]);
        let (total, usual_s) = (dice.between(0.2, 1_000.0), dice.between(0.02, 0.3));
        let sizes = Vec::from_iter((0..2 + dice.0.below(3)).map(|_| dice.between(0.1, 1.0)));
        let region = |(at, size): (usize, &f64)| {
            let demand = total * size / sizes.iter().sum::<f64>();
            let capacity = match (policy, at) {
                (Policy::Failover, 0) => total * dice.between(1.2, 4.0),
                (Policy::Failover, _) => total * dice.between(0.5, 3.0),
                _ => demand * dice.between(1.3, 8.0),
            };
            let is_slower = at > 0 && one_in(&mut dice.0, 8);
            Region { demand, capacity, usual_s: usual_s + if is_slower { 1.1 } else { 0.0 } }
        };
        let regions = Vec::from_iter(sizes.iter().enumerate().map(region));
        let (count, earliest_s) =
            (pick(&mut dice.0, &[1, 1, 2, 3]), 120 + dice.0.below(200) as u64);
        let causes = (0..count).map(|_| Cause::draw(dice, regions.len(), earliest_s)).collect();
        let has_balancers = !one_in(&mut dice.0, 4);
        Self {
            seed,
            policy,
            regions,
            ttl_s: pick(&mut dice.0, &[10, 30, 30, 30, 60, 300]),
            keeps_connections: pick(&mut dice.0, &[0.0, 0.0, 0.3, 0.6]),
            retries: pick(&mut dice.0, &[0.0, 0.0, 1.0, 2.0]),
            usual_errors: pick(&mut dice.0, &[0.0, 0.001, 0.005]),
            tail: pick(&mut dice.0, &[0.0, 0.0, 0.0, 0.02, 0.1, 0.2]),
            // Without either sign of an overload, the manual requires declared capacities.
            page_shows_load: one_in(&mut dice.0, 2) || !has_balancers,
            has_balancers,
            // An ingress controller reloads its load balancer for each change of a pod.
            reload_s: pick(&mut dice.0, &[None, None, None, None, Some(5), Some(36)]),
            keeps_counters: one_in(&mut dice.0, 2),
            causes,
        }
    }

    /// Draws the service of [`Self::draw`], and gives each region room for all clients and their retries.
    fn draw_with_room(seed: u64) -> Self {
        let mut situation = Self::draw(seed);
        let room = situation.demand() * (1.5 + situation.retries);
        for region in &mut situation.regions {
            region.capacity = region.capacity.max(room);
        }
        situation
    }

    /// Draws errors that must page nobody. Half of the services are quiet, and half are reloaded.
    pub(super) fn draw_harmless(seed: u64) -> Self {
        let mut situation = Self { has_balancers: true, ..Self::draw_with_room(seed) };
        let dice = &mut Dice(Random::new(seed + (3 << 40)));
        if one_in(&mut dice.0, 2) {
            let factor = dice.between(0.05, 1.0) / situation.demand();
            for region in &mut situation.regions {
                region.demand *= factor;
                region.capacity *= factor;
            }
        }
        situation.reload_s = pick(&mut dice.0, &[None, None, None, Some(5), Some(12), Some(36)]);
        situation.causes = Cause::draw_harmless(dice, &situation);
        situation
    }

    /// Draws planned work that moves clients, and harms none.
    pub(super) fn draw_planned(seed: u64) -> Self {
        let mut situation = Self::draw_with_room(seed);

        // The work has its own random numbers, so that it is independent of the service.
        let dice = &mut Dice(Random::new(seed + (2 << 40)));
        let region = match situation.policy {
            Policy::Failover => 0,
            Policy::Geo | Policy::Weighted => dice.0.below(situation.regions.len()),
        };
        situation.causes = Cause::draw_work(dice, region, situation.ttl_s);
        situation
    }

    /// Returns the usual requests per second of all clients.
    pub(super) fn demand(&self) -> f64 {
        self.regions.iter().map(|region| region.demand).sum()
    }

    pub(super) fn end_s(&self) -> u64 {
        self.causes.iter().map(|it| it.during_s.end).max().unwrap_or(0) + AFTERMATH_S
    }

    /// Returns the regions in the order in which a continent prefers them.
    pub(super) fn order(&self, continent: usize) -> impl Iterator<Item = usize> + Clone + use<> {
        let (count, first) =
            (self.regions.len(), if self.policy == Policy::Failover { 0 } else { continent });
        (0..count).map(move |at| (first + at) % count)
    }

    pub(super) fn weight(&self, region: usize) -> u64 {
        (self.regions[region].demand / self.demand() * 200.0).ceil() as u64
    }

    /// Returns the share of a continent's clients that each region has while all is well.
    pub(super) fn usual(&self, continent: usize) -> [f64; REGIONS_MAX] {
        let total: u64 = (0..self.regions.len()).map(|at| self.weight(at)).sum();
        std::array::from_fn(|at| match self.policy {
            _ if at >= self.regions.len() => 0.0,
            Policy::Weighted => self.weight(at) as f64 / total as f64,
            _ => f64::from(self.order(continent).next() == Some(at)),
        })
    }

    /// Returns the traffic file, either with default monitors or with `degrade = "20%"`.
    pub(super) fn traffic_file(&self, is_auto: bool) -> String {
        let all = || 0..self.regions.len();
        let list = |items: Vec<String>| format!("[{}]", items.join(", "));
        let order = |first| list(self.order(first).map(|at| format!("'r{at}'")).collect());
        let rule = |at| format!("{{ continent = '{}', order = {} }}", CONTINENTS[at], order(at));
        let filter = match self.policy {
            Policy::Geo => format!("kind = 'geo', rules = {}", list(all().map(rule).collect())),
            Policy::Failover => format!("kind = 'failover', order = {}", order(0)),
            Policy::Weighted => "kind = 'weighted'".to_owned(),
        };
        let monitors = match (is_auto, self.has_balancers) {
            (false, _) => "{ id = 'm', kind = 'http', degrade = '20%' }",
            (true, false) => "{ id = 'm', kind = 'http' }",
            (true, true) => {
                "{ id = 'page', kind = 'http' }, \
                 { id = 'requests', kind = 'haproxy' }, \
                 { id = 'm', kind = 'calculated', of = ['page', 'requests'] }"
            }
        };
        let region = |at| format!("{{ id = 'r{at}', weight = {} }}", self.weight(at));
        let endpoint =
            |at| format!("{{ id = 'e{at}', region = 'r{at}', address = '192.0.2.1{at}' }}");
        format!(
            "regions = {}\nmonitors = [{monitors}]\npools = [{{ id = 'web', monitor = 'm', endpoints = {} }}]\n\
             policies = [{{ id = 'p', filters = [{{ {filter} }}] }}]\n\
             names = [{{ name = 'www.z.example', pool = 'web', policy = 'p', ttl = {} }}]\n\
             [[zones]]\nname = 'z.example'\n\
             records = '''\n@ 60 SOA ns.example. h.example. 1 7200 900 1209600 60\n@ 60 NS ns.example.\n'''",
            list(all().map(region).collect()),
            list(all().map(endpoint).collect()),
            self.ttl_s
        )
    }
}
