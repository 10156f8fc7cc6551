//! Derives rates from a load balancer's cumulative counters.

use gslb_api::BalancerLoad;
use std::time::{Duration, Instant};

use super::readings::{Age, Readings};
use super::unanswered::Unanswered;
use crate::probe::error_rate::{ErrorHistory, MIN_REQUESTS};

/// Rates are averaged over a window of one to two times this duration, because a short sample is too noisy.
const MIN_WINDOW: Duration = Duration::from_secs(20);

/// A load balancer's cumulative counters since it started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::probe) struct BalancerCounters {
    pub(super) requests: u64,
    /// Number of requests that ended with a server error.
    pub(super) errors: u64,
    /// Total duration of all requests, in ms. 0 if the balancer reports an average instead, or no times at all.
    pub(super) time_ms: u64,
    /// The responses to the clients of all applications. Set only if `requests` and `errors` include retried attempts.
    pub(super) delivered: Option<Delivered>,
    /// `None` if the page does not show abandoned requests.
    pub(super) unanswered: Option<Unanswered>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Delivered {
    pub(super) responses: u64,
    pub(super) errors: u64,
}

impl Delivered {
    fn since(self, earlier: Self) -> Option<Self> {
        Some(Self {
            responses: self.responses.checked_sub(earlier.responses)?,
            errors: self.errors.checked_sub(earlier.errors)?,
        })
    }

    /// Returns whether the responses can include those of `attempts`. Far fewer responses than successful attempts
    /// show that the application's clients are not among them.
    fn covers(self, attempts: BalancerCounters) -> bool {
        self.responses > attempts.requests.saturating_sub(attempts.errors) / 2
    }
}

impl BalancerCounters {
    #[cfg(test)]
    pub(in crate::probe) fn new(requests: u64, errors: u64) -> Self {
        Self { requests, errors, ..Self::default() }
    }

    /// Returns the increase since an earlier sample, or `None` if a counter has fallen.
    pub(super) fn since(self, earlier: Self) -> Option<Self> {
        let delivered =
            self.delivered.zip(earlier.delivered).and_then(|(now, earlier)| now.since(earlier));
        let unanswered = self.unanswered.zip(earlier.unanswered);
        Some(Self {
            requests: self.requests.checked_sub(earlier.requests)?,
            errors: self.errors.checked_sub(earlier.errors)?,
            time_ms: self.time_ms.checked_sub(earlier.time_ms)?,
            delivered,
            unanswered: unanswered.map(|(now, earlier)| now.minus(earlier)),
        })
    }

    /// Returns the increase of counters that have restarted since an earlier sample. The responses to clients have
    /// counters of their own, which may have continued.
    pub(super) fn since_restart(self, earlier: Self) -> Self {
        let continued =
            self.delivered.zip(earlier.delivered).and_then(|(now, earlier)| now.since(earlier));
        let continued = continued.filter(|delivered| delivered.covers(self));
        Self { delivered: continued.or(self.delivered), ..self }
    }

    /// Adds an increase, without the failed attempts that no client saw.
    fn add(&mut self, added: Self) {
        let errors = added.errors.min(added.requests);
        let delivered = added.delivered.filter(|delivered| delivered.covers(added));
        let rescued = delivered.map_or(0, |delivered| errors.saturating_sub(delivered.errors));
        self.requests = self.requests.saturating_add(added.requests - rescued);
        self.errors = self.errors.saturating_add(errors - rescued);
        self.time_ms = self.time_ms.saturating_add(added.time_ms);
        if let Some(added) = added.unanswered {
            self.unanswered = Some(self.unanswered.map_or(added, |sum| sum.plus(added)));
        }
    }
}

#[derive(Clone, Copy)]
struct Sample {
    at: Instant,
    total: BalancerCounters,
    /// The time that `total` covers. It omits the time between a reading and a restart, whose requests are unknown.
    counted_ms: u64,
}

#[derive(Default)]
pub(in crate::probe) struct CounterHistory {
    readings: Readings,
    /// The sum of all increases that count.
    total: BalancerCounters,
    /// Two earlier samples of the total. Rates are computed against the older sample. The newer sample periodically
    /// takes the place of the older one.
    samples: Option<[Sample; 2]>,
    errors: ErrorHistory,
}

impl CounterHistory {
    pub(super) fn shows_replicas(&self, now: Instant) -> bool {
        self.readings.shows_replicas(now)
    }

    pub(super) fn needs_age(&self, counters: BalancerCounters) -> bool {
        self.readings.needs_age(counters)
    }

    /// Records the counters of a process of the given age, and fills in the request rate, error rate, response time
    /// and abandoned requests of `load`.
    pub(in crate::probe) fn update_rates(
        &mut self,
        at: Instant,
        counters: BalancerCounters,
        age: Option<Age>,
        load: &mut BalancerLoad,
    ) {
        if let Some(increase) = self.readings.advance(at, counters, age) {
            if let Some(restarted_at) = increase.restarted_at {
                self.errors.skip_until(restarted_at);
            }
            self.total.add(increase.counters);
        } else {
            self.samples = None;
            self.errors.skip_until(at);
        }
        let latest = self.errors.record(at, self.total.requests, self.total.errors);
        load.latest_errors = Some(latest);

        let now = Sample { at, total: self.total, counted_ms: latest.total.span_ms };
        let [old, new] = self.samples.get_or_insert([now; 2]);
        if at.saturating_duration_since(new.at) >= MIN_WINDOW {
            *old = std::mem::replace(new, now);
        }

        let BalancerCounters { requests, errors, time_ms, .. } =
            self.total.since(old.total).unwrap_or_default();
        let counted_s = (now.counted_ms - old.counted_ms) / 1_000;
        load.requests_per_second = requests.checked_div(counted_s);

        // The first sample has no sum yet.
        let unanswered = self.total.unanswered.filter(|_| counters.unanswered.is_some());
        let unanswered = unanswered.map(|sum| old.total.unanswered.map_or(sum, |it| sum.minus(it)));
        load.abandoned = unanswered.and_then(|change| change.abandoned(counted_s));

        if requests >= MIN_REQUESTS {
            load.errors_permille = u16::try_from(errors.saturating_mul(1_000) / requests).ok();
            load.response_ms = load.response_ms.or((time_ms > 0).then_some(time_ms / requests));
        } else {
            // There were too few recent requests, so drop the balancer's own average response time, which may be
            // outdated.
            load.response_ms = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_use_recent_window_and_reset_on_restart() {
        let (mut history, begin) = (CounterHistory::default(), Instant::now());
        let mut rates = |at_s, requests, errors| {
            let mut load = BalancerLoad::default();
            let counters = BalancerCounters {
                time_ms: requests * 7,
                ..BalancerCounters::new(requests, errors)
            };
            history.update_rates(begin + Duration::from_secs(at_s), counters, None, &mut load);
            (load.requests_per_second, load.errors_permille, load.response_ms)
        };
        assert_eq!(rates(0, 1_000, 900), (None, None, None), "the first sample has no baseline");
        assert_eq!(rates(10, 1_100, 902), (Some(10), Some(20), Some(7)));
        assert_eq!(rates(20, 1_110, 902), (Some(5), Some(18), Some(7)));
        assert_eq!(
            rates(40, 1_110, 902),
            (Some(0), None, None),
            "old samples have left the window"
        );
        assert_eq!(rates(50, 30, 30), (None, None, None), "a restart reset the counters");
    }

    #[test]
    fn rates_of_a_reloaded_balancer_cover_only_the_time_since_each_reload() {
        let mut history = CounterHistory::default();
        let mut load = BalancerLoad::default();
        let start = Instant::now();
        for (second, uptime_s) in [(0, 50), (10, 60), (20, 70), (30, 3), (40, 4), (50, 1), (60, 2)]
        {
            let counters = BalancerCounters::new(uptime_s * 100, uptime_s * 30);
            let age = Some(Age::exact(uptime_s));
            history.update_rates(start + Duration::from_secs(second), counters, age, &mut load);
        }
        assert_eq!((load.requests_per_second, load.errors_permille), (Some(100), Some(300)));
    }

    #[test]
    fn attempts_that_a_retry_rescued_are_no_errors() {
        // Of 100 attempts, 40 have failed.
        for (responses, errors, expected) in
            [(60, 0, 0), (80, 20, 250), (900, 90, 400), (5, 0, 400)]
        {
            let (mut history, mut load) = (CounterHistory::default(), BalancerLoad::default());
            for round in 0..2 {
                let delivered =
                    Some(Delivered { responses: responses * round, errors: errors * round });
                let counters = BalancerCounters {
                    delivered,
                    ..BalancerCounters::new(100 * round, 40 * round)
                };
                history.update_rates(Instant::now(), counters, None, &mut load);
            }
            assert_eq!(load.errors_permille, Some(expected), "{responses} responses");
        }
    }

    #[test]
    fn past_errors_of_server_zones_do_not_count_after_a_reload() {
        let mut history = CounterHistory::default();
        let mut load = BalancerLoad::default();
        let start = Instant::now();
        for (second, uptime_s) in [(0, 50), (10, 60), (20, 70), (30, 3), (40, 6), (50, 2)] {
            // Retries rescue all 40 failed attempts of each second.
            let counters = BalancerCounters {
                delivered: Some(Delivered { responses: 900_000 + second * 60, errors: 5_000 }),
                ..BalancerCounters::new(uptime_s * 100, uptime_s * 40)
            };
            let age = Some(Age::exact(uptime_s));
            history.update_rates(start + Duration::from_secs(second), counters, age, &mut load);
        }
        let total = load.latest_errors.unwrap().total;
        assert_eq!((total.requests, total.errors), ((10 + 3 + 6 + 2) * 60, 0));
    }

    #[test]
    fn abandoned_requests_are_no_errors_and_leave_the_window() {
        let (mut history, start) = (CounterHistory::default(), Instant::now());
        let mut figures = |at_s, answered: i64, requests| {
            let unanswered = Some(Unanswered { answered, requests, ..Unanswered::default() });
            let counters = BalancerCounters {
                unanswered,
                ..BalancerCounters::new(answered.unsigned_abs(), 0)
            };
            let mut load = BalancerLoad::default();
            history.update_rates(start + Duration::from_secs(at_s), counters, None, &mut load);
            let abandoned = load.abandoned.map(|it| (it.permille, it.requests_per_second));
            (abandoned, load.errors_permille)
        };
        assert_eq!(figures(0, 1_000, 900), (None, None), "the first sample has no baseline");
        assert_eq!(figures(20, 1_080, 1_020), (Some((600, 10)), Some(0)));
        assert_eq!(figures(40, 1_280, 1_010), (Some((0, 10)), Some(0)), "a fall is no restart");
    }
}
