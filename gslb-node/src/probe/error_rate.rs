//! Estimates the current error rate of a load balancer from its request and error counters.
//!
//! A fixed window would follow a failure slowly, and would be empty once the traffic has moved away. This window holds
//! the latest requests instead, however old they are, and ends at the last clear change of the rate.

use gslb_api::{BalancerLoad, LatestErrors, RequestTotals};
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Minimum number of requests for a meaningful error rate and response time.
pub(super) const MIN_REQUESTS: u64 = 20;
/// Number of errors that give an error rate even with fewer requests.
const MIN_ERRORS: u64 = 10;
/// Minimum number of new errors that show a rise, and of new successes that show a fall.
const CHANGE_MIN: u64 = 3;
/// While the rate does not change, the window covers at least this time and this number of requests.
const WINDOW: Duration = Duration::from_secs(30);
const WINDOW_REQUESTS: u64 = 500;
/// Maximum age of a request in the window. An idle standby could otherwise never show that it was repaired.
const REQUEST_MAX_AGE: Duration = Duration::from_secs(3_600);
pub(super) const IDLE_AFTER: Duration = Duration::from_secs(60);
/// How long probes follow each other at the `recheck` interval after a change, in ms.
const RECHECK_MS: u64 = 10_000;

/// A number of requests, and the errors among them.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Count {
    requests: u64,
    errors: u64,
}

impl Count {
    pub(crate) fn of(latest: &LatestErrors) -> Self {
        let permille = latest.permille.map_or(0, u64::from);
        Self { requests: latest.requests, errors: latest.requests.saturating_mul(permille) / 1_000 }
    }

    fn plus(self, other: Self) -> Self {
        let requests = self.requests.saturating_add(other.requests);
        Self { requests, errors: self.errors.saturating_add(other.errors) }
    }

    /// Returns the difference, or `None` if `other` is larger.
    fn minus(self, other: Self) -> Option<Self> {
        let requests = self.requests.checked_sub(other.requests)?;
        Some(Self { requests, errors: self.errors.checked_sub(other.errors)?.min(requests) })
    }

    fn rate(self) -> f64 {
        self.errors as f64 / self.requests.max(1) as f64
    }

    fn is_enough(self) -> bool {
        self.requests >= MIN_REQUESTS || self.errors >= MIN_ERRORS
    }

    /// Returns whether the error rate exceeds that of `other` by at least one percentage point, and by over four
    /// standard errors (a two-proportion z-test).
    pub(crate) fn clearly_exceeds(self, other: Self) -> bool {
        let (excess, pooled) = (self.rate() - other.rate(), self.plus(other).rate());
        let scale = 1.0 / self.requests as f64 + 1.0 / other.requests as f64;
        excess >= 0.01 && excess * excess > 16.0 * pooled * (1.0 - pooled) * scale
    }
}

/// The requests between two probes.
struct Interval {
    start: Instant,
    end: Instant,
    count: Count,
    /// Whether the rate changed. The interval then mixes requests from before and after the change.
    has_change: bool,
}

#[derive(Default)]
pub(crate) struct ErrorHistory {
    counters: Option<(Instant, Count)>,
    total: RequestTotals,
    /// The intervals with requests, newest first.
    window: VecDeque<Interval>,
    changed_at: Option<Instant>,
}

impl ErrorHistory {
    /// Records the cumulative counters, and returns the error rate. A restart of the load balancer keeps the window.
    pub(crate) fn record(&mut self, now: Instant, requests: u64, errors: u64) -> LatestErrors {
        let age = |at: Instant| now.saturating_duration_since(at);
        let counters = Count { requests, errors };
        let before = self.counters.replace((now, counters));
        let added = before.and_then(|(start, before)| Some((start, counters.minus(before)?)));
        if let Some((start, Count { requests, errors })) = added {
            self.total.requests = self.total.requests.saturating_add(requests);
            self.total.errors = self.total.errors.saturating_add(errors);
            self.total.span_ms += age(start).as_millis() as u64;
        }
        self.window.retain(|interval| age(interval.end) < REQUEST_MAX_AGE);
        self.changed_at = self.changed_at.filter(|at| age(*at) <= WINDOW);
        if let Some((start, count)) = added.filter(|(_, count)| count.requests > 0) {
            let (before, successes) = (self.total(), count.requests - count.errors);
            let has_change = (count.errors >= CHANGE_MIN && count.clearly_exceeds(before))
                || (successes >= CHANGE_MIN && before.clearly_exceeds(count));
            self.changed_at = self.changed_at.or(has_change.then_some(now));
            self.window.push_front(Interval { start, end: now, count, has_change });
            self.drop_replaced(now);
        }
        let total = self.total();
        let span_ms = self.window.back().map_or(0, |oldest| age(oldest.start).as_millis() as u64);
        LatestErrors {
            window: RequestTotals { requests: total.requests, errors: total.errors, span_ms },
            total: self.total,
            permille: total.is_enough().then(|| (total.rate() * 1_000.0) as u16),
            requests: total.requests,
            is_idle: self.window.front().is_none_or(|newest| age(newest.end) > IDLE_AFTER),
            age_ms: 0,
            changed_ms_ago: self.changed_at.map(|at| age(at).as_millis() as u64),
        }
    }

    /// Leaves out the time from the last counters until `end`, because its requests are unknown.
    pub(crate) fn skip_until(&mut self, end: Instant) {
        if let Some((at, _)) = &mut self.counters {
            *at = end;
        }
    }

    fn total(&self) -> Count {
        self.window.iter().fold(Count::default(), |sum, interval| sum.plus(interval.count))
    }

    /// Drops the intervals that newer requests have replaced.
    fn drop_replaced(&mut self, now: Instant) {
        let (total, mut newer) = (self.total(), Count::default());
        let first_replaced = self.window.iter().position(|interval| {
            let older = total.minus(newer).unwrap_or_default();
            let has_changed =
                interval.has_change || newer.clearly_exceeds(older) || older.clearly_exceeds(newer);
            let is_old = now.saturating_duration_since(interval.end) >= WINDOW;
            let is_replaced =
                (has_changed && newer.is_enough()) || (is_old && newer.requests >= WINDOW_REQUESTS);
            newer = newer.plus(interval.count);
            is_replaced
        });
        self.window.truncate(first_replaced.unwrap_or(usize::MAX));
    }
}

/// Returns whether at least 8 more recent requests have failed than `limit` allows, which is per mille. All nodes read
/// the same counters, so their quorum is no protection against chance.
pub(crate) fn clearly_exceeds_limit(errors: &LatestErrors, limit: u16) -> bool {
    let excess = errors.permille.unwrap_or(0).saturating_sub(limit);
    !errors.is_idle && u64::from(excess).saturating_mul(errors.requests) >= 8_000
}

/// Returns an error rate as it is reported `age` after its probe.
pub(crate) fn aged(errors: LatestErrors, age: Duration) -> LatestErrors {
    let age_ms = age.as_millis() as u64;
    LatestErrors { age_ms, changed_ms_ago: errors.changed_ms_ago.map(|ms| ms + age_ms), ..errors }
}

/// Returns whether the next probe should follow soon, to measure the rate after a change.
pub(crate) fn has_just_changed(load: &BalancerLoad) -> bool {
    load.latest_errors.and_then(|errors| errors.changed_ms_ago).is_some_and(|ms| ms < RECHECK_MS)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the result after some probes, each with the seconds, requests and errors since the previous probe.
    fn after(probes: &[(u64, u64, u64)]) -> LatestErrors {
        let (mut history, mut now, mut sums) = (ErrorHistory::default(), Instant::now(), (0, 0));
        let mut latest = history.record(now, 0, 0);
        for (seconds, requests, errors) in probes {
            (now, sums) =
                (now + Duration::from_secs(*seconds), (sums.0 + requests, sums.1 + errors));
            latest = history.record(now, sums.0, sums.1);
        }
        latest
    }

    #[test]
    fn rate_needs_twenty_requests_or_ten_errors() {
        let rates = [(19, 9), (20, 9), (9, 9), (10, 10)];
        let rates = rates.map(|(requests, errors)| after(&[(10, requests, errors)]).permille);
        assert_eq!(rates, [None, Some(450), None, Some(1_000)]);
    }

    #[test]
    fn rate_follows_a_clear_change_at_once() {
        let probes = [(10, 50, 0), (10, 50, 0), (10, 50, 35), (1, 5, 5), (1, 5, 5), (10, 20, 0)];
        let rates = [2, 3, 4, 5, 6].map(|count| after(&probes[..count]).permille.unwrap());
        assert_eq!(rates, [0, 700, 727, 1_000, 0]);
        let changes = [2, 3, 5].map(|count| after(&probes[..count]).changed_ms_ago);
        assert_eq!(changes, [None, Some(0), Some(2_000)]);
    }

    #[test]
    fn chance_is_averaged_out() {
        let mut probes = vec![(10, 50, 1); 20];
        probes.push((10, 50, 5));
        let latest = after(&probes);
        assert_eq!(
            (latest.permille, latest.requests, latest.changed_ms_ago),
            (Some(28), 500, None)
        );
    }

    #[test]
    fn rate_stays_for_an_hour_without_requests() {
        let idle = [60, 61, 3_599, 3_600].map(|seconds| {
            let latest = after(&[(10, 50, 50), (seconds, 0, 0)]);
            (latest.permille, latest.is_idle)
        });
        let all = Some(1_000);
        assert_eq!(idle, [(all, false), (all, true), (all, true), (None, true)]);
    }

    #[test]
    fn restart_keeps_the_rate() {
        let (mut history, now) = (ErrorHistory::default(), Instant::now());
        let counters = [(900, 0), (950, 50), (3, 0)];
        let rates =
            counters.map(|(requests, errors)| history.record(now, requests, errors).permille);
        assert_eq!(rates, [None, Some(1_000), Some(1_000)]);
    }
}
