//! Tests with fixed sequences of readings.

use super::*;

/// Returns the errors that count, and whether replicas show, for readings that are 10 s apart.
fn errors(all: impl IntoIterator<Item = (u64, u64)>) -> (u64, bool) {
    let (mut readings, mut at, mut sum) = (Readings::default(), Instant::now(), 0);
    for (requests, errors) in all {
        at += Duration::from_secs(10);
        let counters = BalancerCounters::new(requests, errors);
        sum += readings.advance(at, counters, None).map_or(0, |added| added.counters.errors);
    }
    (sum, readings.shows_replicas(at))
}

#[test]
fn past_errors_of_a_replica_never_count_in_any_order_of_answers() {
    let pasts = [(0, 0), (2_150, 150)];
    for order in 0..1_u64 << 12 {
        let reading = |at: u64| {
            let (requests, errors) = pasts[(order >> at) as usize & 1];
            (requests + at * 50, errors)
        };
        assert_eq!(errors((0..12).map(reading)).0, 0, "{order:012b}");
    }
    let alternating = (0..20).map(|at| (at * 50 + at % 2 * 2_000, at % 2 * 150));
    assert_eq!(errors(alternating), (0, true));
}

#[test]
fn new_errors_count_with_replicas_and_after_a_restart() {
    let replicas = (0..20).map(|at| (at * 50 + at / 2 % 2 * 2_000, at * 10));
    assert_eq!(errors(replicas), (100, true));
    let restart = [(900, 0), (950, 10), (20, 0), (70, 10), (120, 20)];
    assert_eq!(errors(restart), (30, false));
    let standby = (0..15).map(|at| (at, 0)).chain([(5_000, 2_500)]);
    assert_eq!(errors(standby), (2_500, false));
}

#[test]
fn past_errors_of_a_replica_do_not_count_beside_one_that_is_reloaded() {
    let mut readings = Readings::default();
    let start = Instant::now();
    for turn in 0..60 {
        let (requests, errors, uptime_s) =
            if turn % 3 == 0 { (20, 0, 4) } else { (90_000 + turn * 50, 900, 7_000 + turn * 10) };
        let counters = BalancerCounters::new(requests, errors);
        let at = start + Duration::from_secs(turn * 10);
        let added = readings.advance(at, counters, Some(Age::exact(uptime_s)));
        assert_eq!(added.map_or(0, |added| added.counters.errors), 0, "reading {turn}");
    }
}

/// Returns the errors that count for readings that are 10 s apart. Each has the requests, the errors and the age.
fn errors_with_ages(pages: &[(u64, u64, u64)]) -> u64 {
    let mut readings = Readings::default();
    let mut at = Instant::now();
    let mut sum = 0;
    for &(requests, errors, age_s) in pages {
        at += Duration::from_secs(10);
        let counters = BalancerCounters::new(requests, errors);
        let added = readings.advance(at, counters, Some(Age::exact(age_s)));
        sum += added.map_or(0, |added| added.counters.errors);
    }
    sum
}

/// Three readings of an old process with 100 requests per second.
const STEADY: [(u64, u64, u64); 3] = [(90_000, 900, 900), (91_000, 900, 910), (92_000, 900, 920)];

#[test]
fn kept_counters_add_only_their_new_errors() {
    let reloaded = [(93_000, 930, 3), (94_000, 960, 6), (95_000, 990, 2), (95_000, 990, 2)];
    assert_eq!(errors_with_ages(&[&STEADY[..], &reloaded].concat()), 90);
}

#[test]
fn a_fall_is_a_restart_only_if_the_process_is_young_and_its_counts_fit() {
    for (requests, age_s, expected) in [(1_610, 3, 50), (1_611, 3, 0), (300, 11, 50), (300, 12, 0)]
    {
        let pages = [&STEADY[..], &[(requests, 50, age_s)]].concat();
        assert_eq!(errors_with_ages(&pages), expected, "{requests} requests in {age_s} s");
    }
}

#[test]
fn equal_counts_after_a_restart_are_new_only_at_an_equal_age() {
    let same_phase = [(300, 90, 3); 3];
    assert_eq!(errors_with_ages(&[&STEADY[..], &same_phase].concat()), 270);

    let idle = [(300, 90, 3), (300, 90, 6), (300, 90, 2)];
    assert_eq!(errors_with_ages(&[&STEADY[..], &idle].concat()), 90);
}

#[test]
fn young_processes_prove_a_rate_up_to_the_limit() {
    for (requests, expected) in [(300_000, 50), (300_001, 0)] {
        let pages = [(requests, 50, 3), (requests, 50, 3), (requests, 50, 3), (299_900, 50, 3)];
        assert_eq!(errors_with_ages(&pages), expected, "{requests}");
    }
}

#[test]
fn an_outage_of_the_backend_is_no_reload() {
    let flapping = [(900, 900, 500), (900, 900, 0), (900, 900, 9), (900, 900, 3), (900, 900, 1)];
    assert_eq!(errors_with_ages(&flapping), 0);
}

#[test]
fn age_is_needed_from_a_fall_until_the_process_is_old() {
    let mut readings = Readings::default();
    let mut at = Instant::now();
    for (requests, age_s, expected) in
        [(900, 90, false), (1_000, 100, false), (30, 3, true), (130, 13, true), (230, 23, false)]
    {
        at += Duration::from_secs(10);
        let counters = BalancerCounters::new(requests, 0);
        assert_eq!(readings.needs_age(counters), expected, "{age_s} s");
        readings.advance(at, counters, expected.then_some(Age::exact(age_s)));
    }
}
