//! Derives rates from a load balancer's cumulative counters.

use gslb_api::BalancerLoad;
use std::time::{Duration, Instant};

use super::readings::Readings;
use crate::probe::error_rate::{ErrorHistory, MIN_REQUESTS};

/// Rates are averaged over a window of one to two times this duration, because a short sample is too noisy.
const MIN_WINDOW: Duration = Duration::from_secs(20);

/// A load balancer's cumulative counters since it started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct BalancerCounters {
    pub(super) requests: u64,
    /// Number of requests that ended with a server error.
    pub(super) errors: u64,
    /// Total duration of all requests, in ms. 0 if the balancer reports an average instead, or no times at all.
    pub(super) time_ms: u64,
    /// The responses to the clients of all applications. Set only if `requests` and `errors` include retried attempts.
    pub(super) delivered: Option<Delivered>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Delivered {
    pub(super) responses: u64,
    pub(super) errors: u64,
}

impl BalancerCounters {
    /// Returns the increase since an earlier sample, or `None` if a counter has fallen.
    pub(super) fn since(self, earlier: Self) -> Option<Self> {
        let delivered = self.delivered.zip(earlier.delivered).and_then(|(now, earlier)| {
            let responses = now.responses.checked_sub(earlier.responses)?;
            Some(Delivered { responses, errors: now.errors.checked_sub(earlier.errors)? })
        });
        Some(Self {
            requests: self.requests.checked_sub(earlier.requests)?,
            errors: self.errors.checked_sub(earlier.errors)?,
            time_ms: self.time_ms.checked_sub(earlier.time_ms)?,
            delivered,
        })
    }

    /// Adds an increase, without the failed attempts that no client saw.
    fn add(&mut self, added: Self) {
        let errors = added.errors.min(added.requests);
        // Far fewer responses than successful attempts show that the application's clients are not among them.
        let delivered = added.delivered.filter(|it| it.responses > (added.requests - errors) / 2);
        let rescued = delivered.map_or(0, |it| errors.saturating_sub(it.errors));
        self.requests = self.requests.saturating_add(added.requests - rescued);
        self.errors = self.errors.saturating_add(errors - rescued);
        self.time_ms = self.time_ms.saturating_add(added.time_ms);
    }
}

#[derive(Default)]
pub(super) struct CounterHistory {
    readings: Readings,
    /// The sum of all increases that count.
    total: BalancerCounters,
    /// Two earlier samples of the total. Rates are computed against the older sample. The newer sample periodically
    /// takes the place of the older one.
    samples: Option<[(Instant, BalancerCounters); 2]>,
    errors: ErrorHistory,
}

impl CounterHistory {
    pub(super) fn shows_replicas(&self, now: Instant) -> bool {
        self.readings.shows_replicas(now)
    }

    /// Records a sample of the counters, and fills in the request rate, error rate and response time of `load`.
    pub(super) fn update_rates(
        &mut self,
        at: Instant,
        counters: BalancerCounters,
        load: &mut BalancerLoad,
    ) {
        if let Some(added) = self.readings.advance(at, counters) {
            self.total.add(added);
        } else {
            self.samples = None;
            self.errors.skip_interval();
        }
        load.latest_errors = Some(self.errors.record(at, self.total.requests, self.total.errors));
        let now = (at, self.total);
        let [old, new] = self.samples.get_or_insert([now; 2]);
        if now.0.saturating_duration_since(new.0) >= MIN_WINDOW {
            (*old, *new) = (*new, now);
        }
        let BalancerCounters { requests, errors, time_ms, .. } =
            self.total.since(old.1).unwrap_or_default();
        let took = now.0.saturating_duration_since(old.0).as_secs();
        load.requests_per_second = requests.checked_div(took);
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
            let counters =
                BalancerCounters { requests, errors, time_ms: requests * 7, delivered: None };
            history.update_rates(begin + Duration::from_secs(at_s), counters, &mut load);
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
                    requests: 100 * round,
                    errors: 40 * round,
                    time_ms: 0,
                    delivered,
                };
                history.update_rates(Instant::now(), counters, &mut load);
            }
            assert_eq!(load.errors_permille, Some(expected), "{responses} responses");
        }
    }
}
