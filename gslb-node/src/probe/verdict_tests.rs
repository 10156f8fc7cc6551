//! Tests of one node's verdict under partial failures, in simulated time and with the default monitor.

use super::error_rate::ErrorHistory;
use super::failure::Failure;
use super::observation::{Observation, Passed};
use super::verdict::{Phase, Surroundings, Verdict};
use gslb_api::BalancerLoad;
use gslb_model::{Check, Monitor};
use gslb_state::Degradation::{self, Cooldown, FailedProbes, RequestErrors, SlowProbes};
use std::collections::HashMap;
use std::ops::Range;
use std::time::{Duration, Instant};

/// A target, whose probes follow each other as the verdict requests.
struct Target {
    monitor: Monitor,
    around: Surroundings,
    verdict: Verdict,
    start: Instant,
    /// The time of the next probe.
    at_s: u64,
    /// The requests and errors that a load balancer has counted.
    counts: Option<(u64, u64)>,
    history: ErrorHistory,
}

impl Target {
    fn healthy(change: impl Fn(&mut Monitor)) -> Self {
        let (mut monitor, start) =
            (Monitor::new("m".parse().unwrap(), Check::Icmp), gslb_clock::now());
        change(&mut monitor);
        let around = Surroundings::default();
        let (verdict, history) = (Verdict::new(start), ErrorHistory::default());
        let mut target = Self { monitor, around, verdict, start, at_s: 0, counts: None, history };
        target.probe(".");
        target.at_s = 0;
        target
    }

    /// Runs one probe per character: `.` passes, `q` is quick, `s` is slow, `S` is very slow, `x` gets HTTP 500, and `r`
    /// gets HTTP 429. Returns the delay until the next probe, in seconds.
    fn probe(&mut self, results: &str) -> u64 {
        let mut pause_s = 0;
        for result in results.chars() {
            let took = Duration::from_millis(match result {
                's' => 801,
                'S' => 2_500,
                'q' => 20,
                _ => 800,
            });
            let now = self.start + Duration::from_secs(self.at_s);
            let load = self.counts.map(|(requests, errors)| BalancerLoad {
                latest_errors: Some(self.history.record(now, requests, errors)),
                ..BalancerLoad::default()
            });
            let probe = match result {
                'x' => Observation::failed(Failure::status(500, "HTTP 500".into()), took),
                'r' => Observation::failed(Failure::status(429, String::new()), took),
                _ => Observation::passed(Passed { load, ..Passed::with_reason("") }, took),
            };
            self.verdict.observe(&probe, &self.monitor, self.around, now);
            let extra = self.verdict.extra_pause(&self.monitor, now);
            pause_s = if self.verdict.needs_confirmation() {
                1
            } else {
                extra.map_or(10, |it| it.as_secs())
            };
            self.at_s += pause_s;
        }
        pause_s
    }

    /// Lets a load balancer count requests and errors before each of `times` probes.
    fn serve(&mut self, times: usize, requests: u64, errors: u64) -> Option<Degradation> {
        for _ in 0..times {
            self.counts = self.counts.map(|sums| (sums.0 + requests, sums.1 + errors));
            self.probe(".");
        }
        self.verdict.degradation()
    }

    fn is_healthy(&self) -> bool {
        self.verdict.is_healthy()
    }

    /// Passes all probes until the verdict is healthy. Returns the time that this took, in seconds.
    fn recover(&mut self) -> u64 {
        let (start_s, mut last_s) = (self.at_s, self.at_s);
        while !self.is_healthy() {
            last_s = self.at_s;
            self.probe(".");
        }
        last_s - start_s
    }
}

#[test]
fn six_bad_probes_of_thirty_degrade() {
    let spread = |gap: usize| format!("{}{}x", "x.".repeat(5), ".".repeat(gap));
    let limit: fn(&mut Monitor) = |monitor| monitor.degrade.response_time_ms = Some(800);
    let off: fn(&mut Monitor) = |monitor| monitor.degrade.bad_probes = None;
    let default: fn(&mut Monitor) = |_| {};
    for (settings, results, expected) in [
        (default, "x.".repeat(5), None),
        (default, spread(19), Some(FailedProbes)),
        (default, spread(20), None),
        (default, "xx.".repeat(3), Some(FailedProbes)),
        (default, "rr.".repeat(10), None),
        (default, "s".repeat(30), None),
        (off, "xx.".repeat(10), None),
        (limit, ".".repeat(30) + "sssss", None),
        (limit, "ssssss".to_owned(), Some(SlowProbes)),
        (limit, "ssxsxs".to_owned(), Some(SlowProbes)),
        (|monitor| monitor.fall = 10, "xxxxxxxxx.".to_owned(), None),
        (|monitor| monitor.check = Check::Push, "xx.".repeat(10), None),
    ] {
        let mut target = Target::healthy(settings);
        target.probe(&results);
        assert_eq!(
            (target.verdict.phase().up(), target.verdict.degradation()),
            (Some(true), expected),
            "{results}"
        );
    }
}

#[test]
fn extra_probes_end_with_the_suspicion_or_a_rate_limit() {
    let mut target = Target::healthy(|_| {});
    assert_eq!([target.probe("x"), target.probe(&".".repeat(29)), target.probe(".")], [1, 1, 10]);
    target.probe("x.");
    target.verdict.respect_rate_limit();
    assert_eq!([target.probe("."), target.probe("x.")], [10, 1]);

    let mut slow = Target::healthy(|monitor| monitor.degrade.response_time_ms = Some(800));
    assert_eq!([slow.probe("sssss"), slow.probe("s"), slow.probe(".")], [1, 10, 1]);

    let mut down = Target::healthy(|_| {});
    assert_eq!([down.probe(&"x".repeat(62)), down.probe("x")], [1, 10]);
    assert_eq!(Target::healthy(|_| {}).probe("rrr"), 10);
    assert_eq!(Target::healthy(|_| {}).probe("xxx..xxx"), 10, "a failure during the cooldown");
}

#[test]
fn recovery_needs_few_failures_and_a_cooldown_that_doubles() {
    let mut target = Target::healthy(|_| {});
    target.probe(&"x.".repeat(6));
    target.probe(&"x.............".repeat(20));
    assert_eq!(target.verdict.degradation(), Some(FailedProbes), "2 failures in 30 are too many");
    assert!(target.recover() < 10);
    for cooldown_s in [60, 120, 240] {
        target.probe(&format!("{}{}x", ".".repeat(30), "x.".repeat(5)));
        assert_eq!(target.recover().div_ceil(10) * 10, cooldown_s);
    }
}

#[test]
fn endpoint_is_degraded_during_its_cooldown() {
    let mut target = Target::healthy(|_| {});
    target.probe("xxxxxxxxxx..");
    assert_eq!((target.verdict.phase(), target.verdict.degradation()), (Phase::Up, Some(Cooldown)));
    target.probe("x");
    assert_eq!(target.verdict.phase().up(), Some(true), "one failure changes nothing");
    assert_eq!(target.recover(), 19);
}

#[test]
fn first_failure_in_a_region_that_stayed_up_has_no_default_cooldown() {
    for (cooldown_ms, first_s) in [(Monitor::COOLDOWN_MS, 1), (20_000, 19)] {
        let mut target = Target::healthy(|monitor| monitor.cooldown_ms = cooldown_ms);
        target.around.has_region_stayed_up = true;
        target.probe("xxx");
        assert_eq!(target.recover(), first_s);
        target.probe(&format!("{}xxx", ".".repeat(30)));
        assert_eq!(target.recover(), cooldown_ms / 500 - 1);
    }
}

/// Returns a load balancer with `max_errors = "2%"` that has served requests without errors.
fn limited() -> Target {
    let mut target = Target::healthy(|monitor| monitor.degrade.errors_per_mille = Some(20));
    target.counts = Some((0, 0));
    target.serve(3, 50, 0);
    target
}

#[test]
fn failed_requests_degrade_only_if_they_last() {
    assert_eq!([limited().serve(3, 5, 5), limited().serve(5, 5, 5)], [None, Some(RequestErrors)]);
    assert_eq!(limited().serve(3, 100_000, 2_200), Some(RequestErrors));
    assert_eq!(limited().serve(100, 100_000, 2_000), None);
    assert_eq!(limited().serve(9, 1, 1), None, "too few requests");
    let mut burst = limited();
    for _ in 0..10 {
        assert_eq!([burst.serve(1, 5_000, 5_000), burst.serve(60, 100, 0)], [None; 2]);
    }
}

#[test]
fn failed_requests_end_with_good_requests_or_without_any() {
    let after = |times, requests, errors| {
        let mut target = limited();
        target.serve(5, 5, 5);
        target.serve(times, requests, errors).is_some()
    };
    assert!(after(100, 1_000, 11) && !after(100, 1_000, 10), "half the limit");
    assert!(after(5, 0, 0) && !after(20, 0, 0), "an idle minute");

    let [repaired, broken] = [0, 1].map(|errors| {
        let mut standby = limited();
        standby.serve(5, 5, 5);
        standby.serve(20, 0, 0);
        [(); 10].map(|()| standby.serve(1, 1, errors)).contains(&Some(RequestErrors))
    });
    assert!(broken && !repaired, "only new errors count");
}

/// The effect of a burst of failed probes: its duration, and the time during which the verdict is not healthy.
type Effect = (u64, Option<Range<u64>>);

/// Replays failures that `gaps` successes separate, until the probes are back at their interval.
fn replay(gaps: &[u64]) -> Effect {
    let results: String = gaps.iter().map(|gap| ".".repeat(*gap as usize) + "x").collect();
    let (mut target, mut span, mut pause_s) = (Target::healthy(|_| {}), None::<Range<u64>>, 0);
    let mut results = format!("x{results}").into_bytes().into_iter();
    while results.len() > 0 || pause_s < 10 || !target.is_healthy() {
        let at_s = target.at_s;
        pause_s = target.probe(&char::from(results.next().unwrap_or(b'.')).to_string());
        if !target.is_healthy() {
            span.get_or_insert(at_s..at_s).end = target.at_s;
        }
    }
    (target.at_s, span)
}

/// Returns the times of a week during which each of three nodes does not find an endpoint healthy, if 1 % of the probes
/// fail. Each failure is a hint to the other nodes, whose probes can fail too.
fn false_verdicts(random: &mut u64, known: &mut HashMap<Vec<u64>, Effect>) -> [Vec<Range<u64>>; 3] {
    let mut successes = || {
        *random =
            random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        ((((*random >> 11) + 1) as f64 / (1_u64 << 53) as f64).ln() / 0.99_f64.ln()) as u64
    };
    // Each node is back at its interval at `calm_s`, and has its next failure at `next_s`.
    let (mut calm_s, mut next_s) = ([0; 3], [(); 3].map(|()| successes() * 10));
    let (mut spans, mut good_hints) = (<[Vec<Range<u64>>; 3]>::default(), successes());
    while let Some(node) = (0..3).min_by_key(|it| next_s[*it]).filter(|it| next_s[*it] < 7 * 86_400)
    {
        let (at_s, gaps) = (
            next_s[node],
            Vec::from_iter(std::iter::repeat_with(&mut successes).take_while(|it| *it < 30)),
        );
        let mut hint_s = at_s;
        for gap in gaps.iter().chain([&0]) {
            for other in [(node + 1) % 3, (node + 2) % 3] {
                if good_hints == 0 && calm_s[other] <= hint_s {
                    next_s[other] = next_s[other].min(hint_s);
                }
                good_hints = good_hints.checked_sub(1).unwrap_or_else(&mut successes);
            }
            hint_s += gap + 1;
        }
        // Most bursts occur many times, so each is replayed only once.
        let (took_s, span) = known.entry(gaps).or_insert_with_key(|gaps| replay(gaps));
        spans[node].extend(span.as_ref().map(|span| at_s + span.start..at_s + span.end));
        calm_s[node] = at_s + *took_s;
        next_s[node] = calm_s[node] + successes() * 10;
    }
    spans
}

#[test]
fn restart_keeps_failed_requests_until_new_requests_decide() {
    for (requests, errors, readings) in [(5, 5, 30), (0, 0, 7), (100, 0, 1)] {
        let mut target = Target::healthy(|monitor| monitor.degrade.errors_per_mille = Some(20));
        target.counts = Some((900, 500));
        target.verdict.restore(RequestErrors, &target.monitor, target.start);
        assert_eq!(
            (0..30).take_while(|_| target.serve(1, requests, errors).is_some()).count(),
            readings
        );
    }
}

fn automatic(history: &str) -> Target {
    let mut target = Target::healthy(|monitor| monitor.degrade.is_auto = true);
    target.at_s = 10;
    target.probe(history);
    target
}

#[test]
fn learned_limit_is_twice_the_usual_time_or_half_a_second_more() {
    let day = 8_640;
    for (history, expected) in [
        ("...".to_owned(), None),
        ("....".to_owned(), Some(1_578)),
        ("....SS..".to_owned(), Some(1_578)),
        ("q".repeat(20), Some(520)),
        ("qqqq.".repeat(20), Some(1_578)),
        (".".repeat(2 * day) + &"q".repeat(2 * day), Some(1_578)),
        (".".repeat(2 * day) + &"q".repeat(4 * day), Some(520)),
    ] {
        let target = automatic(&history);
        assert_eq!(target.verdict.slow_above_ms(&target.monitor), expected, "{}", history.len());
    }
}

#[test]
fn learned_slowness_must_span_twenty_seconds_unless_it_follows_a_move() {
    let mut refuge = automatic(&".".repeat(30));
    refuge.around.alternatives.follows_move = true;
    refuge.probe("SSSSSS");
    assert!(!refuge.is_healthy());

    let mut target = automatic("....");
    assert_eq!([target.probe("S...."), target.probe(".")], [1, 10], "an outlier");
    target.probe(&"S".repeat(20));
    assert!(target.is_healthy());
    target.probe("S");
    assert_eq!(
        target.verdict.degradation().unwrap().to_string(),
        "slower than usual: 2.5 s instead of 780 ms"
    );
    target.probe(&"xS".repeat(6));
    assert_eq!(target.verdict.degradation(), Some(FailedProbes));
}

#[test]
fn slow_probes_count_only_beyond_their_usual_share() {
    let mut target = automatic(&("q".repeat(17) + "S").repeat(300));
    target.probe(&"qqqS".repeat(8));
    assert!(target.is_healthy());
    target.probe(&"qS".repeat(15));
    assert!(!target.is_healthy());

    let mut without_tail = automatic(&"q".repeat(100));
    without_tail.probe(&"qqqS".repeat(8));
    assert!(!without_tail.is_healthy());
}

#[test]
fn probe_is_slow_only_if_the_receivers_are_usually_faster() {
    for (usual_ms, is_healthy) in [(2_272, false), (2_273, true)] {
        let mut target = automatic("....");
        target.around.alternatives.usual_ms = usual_ms;
        target.probe(&"S".repeat(25));
        assert_eq!(target.is_healthy(), is_healthy);
    }
}

#[test]
fn learned_limit_stays_below_the_timeout() {
    let mut target = automatic("....");
    target.monitor.timeout_ms = 1_000;
    assert_eq!(target.verdict.slow_above_ms(&target.monitor), Some(900));
}

#[test]
fn slowness_survives_a_restart_and_becomes_usual_only_if_it_lasts() {
    let cause = automatic(&format!("....{}", "S".repeat(21))).verdict.degradation().unwrap();
    for (keeps_clients, minutes) in [(false, 1_440), (true, 30)] {
        let mut target = automatic("");
        target.around.keeps_clients = keeps_clients;
        target.verdict.restore(cause, &target.monitor, target.start);
        target.probe(&"S".repeat(minutes * 6));
        assert_eq!(target.verdict.degradation(), Some(cause));
        target.probe(&"S".repeat(31));
        assert!(target.is_healthy());
    }
}

#[test]
fn six_separate_errors_of_128_degrade_until_the_errors_have_stopped() {
    let errors = |burst: &str, gap, count| automatic(&(".".repeat(gap) + burst).repeat(count));
    assert!(
        errors("x", 25, 20).is_healthy()
            && errors("xx", 19, 5).is_healthy()
            && errors("r", 9, 20).is_healthy()
    );
    let mut rare = errors("x", 24, 6);
    assert_eq!(rare.verdict.degradation(), Some(Degradation::RareErrors));
    assert_eq!([rare.recover() / 60, errors("x", 1, 20).recover() / 60], [2, 0]);
    rare.probe(&format!("{}x", ".".repeat(24)).repeat(6));
    assert_eq!(rare.recover() / 60, 17, "a relapse");

    let mut shared = automatic("");
    shared.around.alternatives.errors = 2;
    shared.probe(&format!("{}x", ".".repeat(14)).repeat(20));
    assert!(shared.is_healthy());

    let mut moved = errors("x", 14, 6);
    let results = [2, 3].map(|others| {
        moved.around.alternatives.errors = others;
        moved.probe(&format!("x{}", ".".repeat(20)).repeat(8));
        moved.is_healthy()
    });
    assert_eq!(results, [false, true], "the errors have shown in the other regions too");
}

#[test]
fn automatic_limit_degrades_only_a_load_balancer_that_fails_most_requests() {
    let config = super::parse_config("[[monitors]]\nid = 'm'\nkind = 'haproxy'\ndegrade = 'auto'");
    let mut target = Target::healthy(|monitor| *monitor = Monitor::clone(&config.monitors["m"]));
    target.counts = Some((0, 0));
    let causes = [800, 810, 101, 100].map(|errors| target.serve(50, 1_000, errors));
    assert_eq!(causes, [None, Some(RequestErrors), Some(RequestErrors), None]);
}

mod long {
    use super::*;

    #[test]
    fn week_with_one_percent_of_failed_probes_moves_traffic_at_most_once() {
        let (mut random, mut known, mut alone, mut moves) = (7, HashMap::new(), 0, 0);
        for _ in 0..1_000 {
            let [a, b, c] = false_verdicts(&mut random, &mut known);
            alone += a.len() + b.len() + c.len();
            for (one, other) in [(&a, &b), (&a, &c), (&b, &c)] {
                let overlaps =
                    |x: &&Range<u64>| other.iter().any(|y| x.start < y.end && y.start < x.end);
                moves += one.iter().filter(overlaps).count();
            }
        }
        // Three failures in a row alone occur about 250 times.
        assert!(
            moves <= 1 && (150..400).contains(&alone),
            "{moves} moves, {alone} verdicts of one site"
        );
    }
}
