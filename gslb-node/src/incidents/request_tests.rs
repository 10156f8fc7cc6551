//! Follows the counters of a load balancer through the probe's window and the readings to the harm of a name.

use super::scene::{Scene, last_errors};
use crate::capacity::balancers::ProbeResult;
use crate::outcomes::balancers::Balancers;
use crate::outcomes::requests::{NameRequests, Requests};
use crate::probe::error_rate::ErrorHistory;
use gslb_api::BalancerLoad;
use std::ops::Range;
use std::time::{Duration, Instant};

const END_S: u64 = 600;

/// The requests of the only name in each second.
struct Timeline(Vec<NameRequests>);

impl Timeline {
    /// Reads the load balancer at an interval. `traffic` returns the successes and the errors of one second.
    fn new(interval_s: u64, traffic: impl Fn(u64) -> (u64, u64)) -> Self {
        let scene = Scene::new(1);
        let start = Instant::now();
        let mut history = ErrorHistory::default();
        let mut balancers = Balancers::default();
        let mut requests = Requests::default();

        let mut all_requests = 0;
        let mut all_errors = 0;
        let mut timeline = Vec::new();
        for second in 0..END_S {
            let (successes, errors) = traffic(second);
            all_requests += successes + errors;
            all_errors += errors;
            if second.is_multiple_of(interval_s) {
                let at = start + Duration::from_secs(second);
                let latest_errors = Some(history.record(at, all_requests, all_errors));
                let load = Some(BalancerLoad { latest_errors, ..BalancerLoad::default() });
                let probe = ProbeResult { load, ..last_errors("a0-fra", 0) };
                let rates = balancers.rates(&scene.0, &[probe], second * 1_000);
                requests = scene.measure(&requests, &rates);
            }
            timeline.push(requests.names.values().next().cloned().unwrap_or_default());
        }
        Self(timeline)
    }

    /// Returns the periods in which a condition holds.
    fn periods(&self, holds: impl Fn(&NameRequests) -> bool) -> Vec<(u64, u64)> {
        let mut periods: Vec<(u64, u64)> = Vec::new();
        for (second, _) in (0..).zip(&self.0).filter(|(_, requests)| holds(requests)) {
            match periods.last_mut() {
                Some((_, end)) if *end == second => *end += 1,
                _ => periods.push((second, second + 1)),
            }
        }
        periods
    }
}

/// Returns the requests in one second of a service with one request every `gap_s`, which fail `during_s`.
fn quiet_service(second: u64, gap_s: u64, during_s: Range<u64>) -> (u64, u64) {
    let requests = u64::from(second.is_multiple_of(gap_s));
    if during_s.contains(&second) { (0, requests) } else { (requests, 0) }
}

#[test]
fn burst_harms_nobody_however_few_requests_follow() {
    for interval_s in [2, 10, 20] {
        for gap_s in [1, 5, 25, END_S] {
            for start_s in 100..120 {
                let timeline = Timeline::new(interval_s, |second| {
                    let is_burst = (start_s..start_s + 3).contains(&second);
                    (u64::from(second.is_multiple_of(gap_s)), if is_burst { 20 } else { 0 })
                });

                let context = format!("every {interval_s} s, gaps of {gap_s} s, from {start_s} s");
                assert_eq!(timeline.periods(NameRequests::is_harmed), [], "{context}");
                let shown = timeline.periods(|requests| requests.rate.fails());
                assert!(
                    matches!(shown[..], [(_, end)] if end <= start_s + 63),
                    "{context}: {shown:?}"
                );
            }
        }
    }
}

#[test]
fn single_errors_do_not_turn_a_burst_into_harm() {
    for gap_s in [1, 5] {
        for burst in [60, 600] {
            let timeline = Timeline::new(10, |second| match second {
                105 => (0, burst),
                130 | 155 | 180 => (0, 1),
                _ => (u64::from(second.is_multiple_of(gap_s)), 0),
            });
            let context = format!("{burst} errors, gaps of {gap_s} s");
            assert_eq!(timeline.periods(NameRequests::is_harmed), [], "{context}");
            assert_eq!(timeline.periods(NameRequests::fail_now)[0], (110, 120), "{context}");
        }
    }
}

#[test]
fn usual_errors_do_not_prolong_a_burst() {
    let timeline =
        Timeline::new(10, |second| (100, if (95..112).contains(&second) { 100 } else { 1 }));
    assert_eq!(timeline.periods(NameRequests::is_harmed), []);
}

#[test]
fn harm_begins_30_seconds_after_the_first_error_and_ends_30_seconds_after_the_last() {
    for (interval_s, harm) in [(2, (130, 230)), (10, (130, 230)), (60, (180, 300))] {
        let timeline = Timeline::new(interval_s, |second| {
            if (99..200).contains(&second) { (0, 100) } else { (100, 0) }
        });
        assert_eq!(timeline.periods(NameRequests::is_harmed), [harm], "every {interval_s} s");
    }
}

#[test]
fn quiet_service_is_harmed_by_an_outage_until_30_seconds_after_it() {
    let timeline = Timeline::new(10, |second| quiet_service(second, 5, 100..301));
    let harm = timeline.periods(NameRequests::is_harmed);
    assert!(matches!(harm[..], [(..=170, 330)]), "{harm:?}");
}

#[test]
fn earlier_successes_do_not_hide_moderate_errors() {
    // From second 400 on, every seventh request fails.
    let timeline =
        Timeline::new(
            10,
            |second| {
                if second >= 400 && second.is_multiple_of(7) { (0, 1) } else { (1, 0) }
            },
        );
    let harm = timeline.periods(NameRequests::is_harmed);
    assert!(matches!(harm[..], [(..=520, END_S)]), "{harm:?}");
}

#[test]
fn harm_ends_although_no_request_follows() {
    let timeline =
        Timeline::new(10, |second| (0, if (91..=200).contains(&second) { 5 } else { 0 }));
    assert_eq!(timeline.periods(NameRequests::is_harmed), [(130, 230)]);
    assert_eq!(timeline.periods(NameRequests::fail_now), [(100, 210)]);
}

#[test]
fn repair_shows_at_the_first_reading_without_errors() {
    let timeline = Timeline::new(10, |second| quiet_service(second, 1, 91..201));
    assert_eq!(timeline.periods(NameRequests::fail_now), [(100, 210)]);
}

/// Returns the counters of a node that has counted 100 requests and 50 errors per second.
fn counted(node: u64, seconds: u64) -> ProbeResult {
    let start = Instant::now();
    let mut history = ErrorHistory::default();
    history.record(start, 0, 0);
    let latest = history.record(start + Duration::from_secs(seconds), seconds * 100, seconds * 50);
    let load = Some(BalancerLoad { latest_errors: Some(latest), ..BalancerLoad::default() });
    ProbeResult { node, load, ..last_errors("a0-fra", 500) }
}

#[test]
fn failed_probes_keep_the_last_reading_for_30_seconds() {
    let scene = Scene::new(1);
    let mut balancers = Balancers::default();
    balancers.rates(&scene.0, &[counted(1, 10)], 0);
    balancers.rates(&scene.0, &[counted(1, 20)], 10_000);
    assert_eq!(balancers.rates(&scene.0, &[], 40_000)["a0-fra"].rate.failed_per_second, 50.0);
    assert!(balancers.rates(&scene.0, &[], 40_001).is_empty());
}

#[test]
fn restart_of_the_counting_node_is_no_recovery() {
    let scene = Scene::new(1);
    let mut balancers = Balancers::default();
    balancers.rates(&scene.0, &[counted(1, 190), counted(2, 90)], 0);
    balancers.rates(&scene.0, &[counted(1, 200), counted(2, 100)], 10_000);
    for second in 1..60 {
        let probes = [counted(1, second / 20), counted(2, 100 + second)];
        let rates = balancers.rates(&scene.0, &probes, (10 + second) * 1_000);
        assert_eq!(rates["a0-fra"].rate.failed_per_second, 50.0, "after {second} s");
    }
}
