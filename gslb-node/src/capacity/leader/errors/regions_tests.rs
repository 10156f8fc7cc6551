//! Tests error limits in a deterministic model of two regions: resolvers, load balancers, probes and the limiter.

use crate::capacity::balancers::ProbeResult;
use crate::capacity::leader::load_limits::LoadLimiter;
use crate::probe::error_rate::{ErrorHistory, aged, has_just_changed};
use gslb_api::BalancerLoad;
use gslb_model::RegionId;
use gslb_state::{Generation, State};
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const REGIONS: [&str; 2] = ["fra", "iad"];
const TTL_S: usize = 30;
/// The second in which the failures of the tests start.
const START_S: usize = 100;

/// Returns a state with an error limit of 2 % in both regions, and one failover pool for each value of `resume`.
pub(in crate::capacity::leader) fn two_regions(resume: &[&str]) -> State {
    let mut file = TrafficFile::default();
    file.zone("shop.example")
        .records("@ 60 SOA ns.example. host.example. 1 7200 900 1209600 60\n@ 60 NS ns.example.");
    for region in REGIONS {
        file.region(region).value("limits", "{ errors = \"2%\" }");
    }
    file.monitor("m", "haproxy");
    for (number, pool) in resume.iter().enumerate() {
        file.pool(pool).monitor("m");
        file.endpoint(format!("{pool}-1"), "fra").address(format!("192.0.2.1{number}"));
        file.endpoint(format!("{pool}-2"), "iad").address(format!("192.0.2.2{number}"));
        file.policy(pool);
        file.filter("failover").strings("order", REGIONS).string("resume", pool);
        file.name(format!("{pool}.shop.example"), pool).policy(pool);
    }
    let config = gslb_model::document::read(&file.finish(), None, &|_| Err(String::new())).unwrap();
    State { config: Arc::new(config), generation: Generation::NEWEST, ..State::default() }
}

#[derive(Default)]
pub(super) struct Balancer {
    pub(super) requests: u64,
    pub(super) errors: u64,
    history: ErrorHistory,
    next_probe_s: usize,
    report: (usize, BalancerLoad),
}

struct Model {
    state: State,
    /// The requests per second that prefer each region.
    demand: [u64; 2],
    first_probes_s: [usize; 2],
}

#[derive(Default)]
struct Run {
    /// The share of each region in every second.
    shares: Vec<[u16; 2]>,
    /// The same for pools with manual failback.
    manual: Vec<[u16; 2]>,
    failed: u64,
}

impl Model {
    fn new(demand: [u64; 2]) -> Self {
        Self { state: two_regions(&["auto"]), demand, first_probes_s: [0, 5] }
    }

    /// Runs the model. `errors` returns the failing share of each region in a second.
    fn run(&self, seconds: usize, errors: impl Fn(usize) -> [f64; 2]) -> Run {
        let (start, mut limiter, mut run) =
            (Instant::now(), LoadLimiter::default(), Run::default());
        let ids = REGIONS.map(|id| id.parse::<RegionId>().unwrap());
        let mut balancers = self
            .first_probes_s
            .map(|next_probe_s| Balancer { next_probe_s, ..Balancer::default() });
        let mut seed = 7_u64;
        let mut random = || {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (seed >> 40) as f64 / f64::from(1 << 24)
        };
        for second in 0..seconds {
            let now = start + Duration::from_secs(second as u64);
            for home in (0..2).flat_map(|home| vec![home; self.demand[home] as usize]) {
                let answered = second.checked_sub(1 + (random() * TTL_S as f64) as usize);
                let kept = answered.map_or([1_000; 2], |at| run.shares[at]);
                let [stays, is_taken] = [home, 1 - home].map(|at| random() * 1e3 < kept[at].into());
                let at = if !stays && is_taken { 1 - home } else { home };
                let fails = u64::from(random() < errors(second)[at]);
                balancers[at].requests += 1;
                balancers[at].errors += fails;
                run.failed += fails;
            }
            let endpoints = self.state.config.pools.values().next().unwrap().endpoints.iter();
            let probes = balancers
                .iter_mut()
                .zip(endpoints)
                .map(|(it, at)| it.report(at.id.as_str(), second, now));
            limiter.adjust(&self.state, &Vec::from_iter(probes), now);
            let [shares, manual] = limiter
                .shares()
                .map(|kept| ids.each_ref().map(|id| kept.get(id).copied().unwrap_or(1_000)));
            run.shares.push(shares);
            run.manual.push(manual);
        }
        run
    }
}

impl Balancer {
    /// Sends a probe if one is due, and returns the latest result.
    pub(super) fn report(&mut self, endpoint: &str, second: usize, now: Instant) -> ProbeResult {
        if second == self.next_probe_s {
            let latest = self.history.record(now.into_std(), self.requests, self.errors);
            let (errors_permille, latest_errors) = (latest.permille, Some(latest));
            let load = BalancerLoad { errors_permille, latest_errors, ..BalancerLoad::default() };
            self.next_probe_s += if has_just_changed(&load) { 1 } else { 10 };
            self.report = (second, load);
        }
        let (age, load) = (Duration::from_secs((second - self.report.0) as u64), self.report.1);
        let latest_errors = load.latest_errors.map(|errors| aged(errors, age));
        let (endpoint, monitor) = (endpoint.parse().unwrap(), "m".parse().unwrap());
        let load = Some(BalancerLoad { latest_errors, ..load });
        ProbeResult { node: 1, endpoint, monitor, is_down: false, servers_up: None, load }
    }
}

/// Returns the successive shares of a region.
fn steps(shares: &[[u16; 2]], region: usize) -> Vec<u16> {
    let mut steps = Vec::from_iter(shares.iter().map(|shares| shares[region]));
    steps.dedup();
    steps
}

/// Returns the failing shares of a failure that starts at `START_S` and ends at `end_s`.
fn failure(shares: [f64; 2], end_s: usize) -> impl Fn(usize) -> [f64; 2] {
    move |second| if (START_S..end_s).contains(&second) { shares } else { [0.0; 2] }
}

#[test]
fn failed_region_keeps_five_percent_within_twenty_seconds() {
    for (standby, first_probe_s) in [0, 20].into_iter().flat_map(|it| (0..10).map(move |s| (it, s)))
    {
        let model = Model { first_probes_s: [first_probe_s, 5], ..Model::new([20, standby]) };
        let run = model.run(START_S + 240, failure([1.0, 0.0], usize::MAX));
        // A busy standby must be probed after the failure too.
        let delay_s = if standby == 0 { 14 } else { 20 };
        assert_eq!(run.shares[START_S + delay_s], [50, 1_000], "{standby} {first_probe_s}");
        assert!(run.failed / 20 <= 27 + delay_s as u64, "{}", run.failed);
    }
}

#[test]
fn standby_of_weight_0_takes_the_failing_share() {
    let mut model = Model::new([20, 0]);
    let regions = &mut Arc::make_mut(&mut model.state.config).regions;
    Arc::make_mut(regions.get_mut("iad").unwrap()).weight = 0;
    let run = model.run(START_S + 20, failure([1.0, 0.0], usize::MAX));
    assert_eq!(run.shares[START_S + 11], [50, 1_000]);
}

#[test]
fn first_step_sheds_the_failing_share_and_traffic_returns_in_three() {
    let run = Model::new([2_000, 0]).run(400, failure([0.4, 0.0], 240));
    assert!((450..=550).contains(&run.shares[130][0]), "{:?}", steps(&run.shares, 0));
    assert_eq!(steps(&run.shares[200..], 0), [50, 288, 763, 1_000]);
}

#[test]
fn shared_failure_tries_an_idle_standby_ever_more_rarely() {
    for (demand, share) in [5, 50].into_iter().flat_map(|it| [0.1, 0.5, 1.0].map(|s| (it, s))) {
        let run = Model::new([demand, 0]).run(5_000, failure([share; 2], 4_500));
        let away: usize = run.shares.iter().map(|it| usize::from(1_000 - it[0])).sum();
        assert!((1..50).contains(&(away / run.shares.len())), "{demand} {share}: {away}");
        assert_eq!(run.shares[4_999], [1_000; 2], "{demand} {share}");
    }
}

#[test]
fn shared_failure_of_busy_regions_moves_nothing() {
    for (first_probe_s, share) in (0..10).flat_map(|second| [0.3, 1.0].map(|it| (second, it))) {
        for end_s in [START_S + 15, 303, 308] {
            let model = Model { first_probes_s: [first_probe_s, 5], ..Model::new([50, 50]) };
            let run = model.run(500, failure([share; 2], end_s));
            let moved = [0, 1].map(|region| steps(&run.shares, region));
            assert_eq!(moved, [[1_000]; 2], "{first_probe_s} {share} {end_s}");
        }
    }
}

#[test]
fn traffic_moves_to_clearly_fewer_errors_even_above_the_limit() {
    for (errors, moves) in [([1.0, 0.1], true), ([0.3, 0.25], false), ([0.01, 0.0], false)] {
        let run = Model::new([100, 100]).run(600, failure(errors, usize::MAX));
        assert_eq!(run.shares[599], [if moves { 50 } else { 1_000 }, 1_000], "{errors:?}");
    }
}

#[test]
fn manual_failback_keeps_small_steps() {
    let run = |state| Model { state, ..Model::new([20, 20]) }.run(220, failure([1.0, 0.0], 220));
    let mixed = run(two_regions(&["auto", "manual"]));
    assert_eq!((mixed.shares[219][0], steps(&mixed.manual, 0)), (50, vec![1_000, 800, 640]));
    assert_eq!(steps(&run(two_regions(&["manual"])).shares, 0), [1_000, 800, 640]);
}
