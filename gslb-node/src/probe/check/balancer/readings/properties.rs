//! Seeded tests that compare the counted requests with those that simulated load balancers have served.

use gslb_tools::random::{Random, one_in, pick, seeds};

use super::*;
use crate::probe::simulated::Dice;

const READINGS: u64 = 90;
/// The number of readings for which the request rate is constant.
const PHASE_READINGS: u64 = 15;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum AtReload {
    Keep,
    Reset,
}

#[derive(Clone, Copy, Debug)]
struct Scenario {
    at_reload: AtReload,
    replicas: usize,
    /// The usual requests per second of each replica.
    rate: f64,
    has_surges: bool,
    reload_s: u64,
    /// The number of readings before the first reload.
    calm_readings: u64,
    interval_s: u64,
    /// Whether the age is on a further page, which the probe reads only on demand.
    has_age_page: bool,
}

struct Replica {
    counters: BalancerCounters,
    age_s: u64,
    /// The errors in `counters` that no reading has shown yet.
    unread_errors: u64,
}

/// A reading, and what it should have added.
struct Outcome {
    increase: Option<Increase>,
    unread_errors: u64,
}

impl Outcome {
    fn counted_errors(&self) -> u64 {
        self.increase.as_ref().map_or(0, |increase| increase.counters.errors)
    }

    fn is_restart(&self) -> bool {
        self.increase.as_ref().is_some_and(|increase| increase.restarted_at.is_some())
    }
}

impl Scenario {
    fn draw(dice: &mut Dice, at_reload: AtReload) -> Self {
        Self {
            at_reload,
            replicas: 1,
            rate: dice.between(0.1, 3_000.0),
            has_surges: one_in(&mut dice.0, 2),
            reload_s: pick(&mut dice.0, &[2, 3, 5, 7, 10, 11, 15, 36, 120]),
            calm_readings: pick(&mut dice.0, &[0, 6]),
            interval_s: pick(&mut dice.0, &[2, 10, 10, 30]),
            has_age_page: at_reload == AtReload::Reset && one_in(&mut dice.0, 2),
        }
    }

    /// Returns a replica that has run for hours or days, and had an outage in that time.
    fn old_replica(&self, dice: &mut Dice) -> Replica {
        let age_s = dice.between(10_000.0, 1_000_000.0);
        let requests = (self.rate * age_s) as u64;
        let counters = BalancerCounters::new(requests, requests / 20);
        Replica { counters, age_s: age_s as u64, unread_errors: 0 }
    }

    fn serve_one_second(&self, replica: &mut Replica, second: u64, rate: f64, dice: &mut Dice) {
        let has_reloads = second >= self.calm_readings * self.interval_s;
        if has_reloads && second.is_multiple_of(self.reload_s) {
            replica.age_s = 0;
            if self.at_reload == AtReload::Reset {
                replica.counters = BalancerCounters::default();
                replica.unread_errors = 0;
            }
        }

        let errors = dice.poisson(0.3 * rate);
        replica.counters.requests += errors + dice.poisson(0.7 * rate);
        replica.counters.errors += errors;
        replica.unread_errors += errors;
        replica.age_s += 1;
    }

    /// Returns the outcome of each reading but the first. A random replica answers each probe.
    fn run(&self, dice: &mut Dice) -> Vec<Outcome> {
        let mut replicas: Vec<Replica> =
            (0..self.replicas).map(|_| self.old_replica(dice)).collect();
        let mut readings = Readings::default();
        let mut outcomes = Vec::new();
        let mut rate = self.rate;
        let start = Instant::now();
        let phase_s = dice.0.below(self.interval_s as usize) as u64;

        for second in 0..READINGS * self.interval_s {
            if self.has_surges
                && second > 0
                && second.is_multiple_of(PHASE_READINGS * self.interval_s)
            {
                rate = self.rate * pick(&mut dice.0, &[0.0, 0.1, 1.0, 3.0, 10.0]);
            }
            for replica in &mut replicas {
                self.serve_one_second(replica, second, rate, dice);
            }
            if second % self.interval_s != phase_s {
                continue;
            }

            let replica = &mut replicas[dice.0.below(self.replicas)];
            let has_age = !self.has_age_page || readings.needs_age(replica.counters);
            // An age in whole seconds may be rounded down.
            let age = has_age.then_some(Age::exact(replica.age_s - dice.0.below(2) as u64));
            let at = start + Duration::from_secs(second);
            let increase = readings.advance(at, replica.counters, age);
            let unread_errors = std::mem::take(&mut replica.unread_errors);
            outcomes.push(Outcome { increase, unread_errors });
        }
        outcomes.split_off(1)
    }
}

#[test]
fn kept_counters_add_exactly_their_new_errors() {
    for seed in seeds(0..300) {
        let mut dice = Dice(Random::new(seed));
        let scenario = Scenario::draw(&mut dice, AtReload::Keep);
        let outcomes = scenario.run(&mut dice);

        let counted: Vec<&Outcome> =
            outcomes.iter().filter(|outcome| outcome.increase.is_some()).collect();
        for outcome in &counted {
            assert_eq!(
                outcome.counted_errors(),
                outcome.unread_errors,
                "seed {seed}: {scenario:?}"
            );
        }
        // An early burst may be the history of a replica.
        assert!(counted.len() + 3 >= outcomes.len(), "seed {seed}: {scenario:?}");
    }
}

#[test]
fn reset_counters_add_most_errors_that_their_pages_show() {
    for seed in seeds(0..300) {
        let mut dice = Dice(Random::new(seed));
        let scenario = Scenario::draw(&mut dice, AtReload::Reset);
        let outcomes = scenario.run(&mut dice);

        let counted: u64 = outcomes.iter().map(Outcome::counted_errors).sum();
        let shown: u64 = outcomes.iter().map(|outcome| outcome.unread_errors).sum();
        // A surge costs a few readings, and a rounded age can make one second count twice.
        let expected = shown * 2 / 3..=shown * 11 / 10 + 5;
        assert!(expected.contains(&counted), "seed {seed}: {counted} of {shown} in {scenario:?}");
    }
}

/// The counts of three replicas can be proportional to their ages by chance, which looks like frequent restarts.
#[test]
fn replicas_that_keep_their_counters_hardly_ever_seem_to_restart() {
    let mut runs = 0;
    let mut mistaken = Vec::new();
    for seed in seeds(0..300) {
        let mut dice = Dice(Random::new(seed));
        let replicas = pick(&mut dice.0, &[2, 3, 4]);
        let scenario =
            Scenario { replicas, calm_readings: 6, ..Scenario::draw(&mut dice, AtReload::Keep) };

        runs += 1;
        if scenario.run(&mut dice).iter().any(Outcome::is_restart) {
            mistaken.push(seed);
        }
    }
    assert!(mistaken.len() * 100 <= runs * 3, "seeds {mistaken:?}");
}
