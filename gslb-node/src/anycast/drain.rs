//! Detects when the queries of a draining site have moved to other sites.

use std::time::{Duration, Instant};

/// Interval at which the query rate is sampled.
pub(super) const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
/// The queries count as moved to other sites once the query rate has dropped by this factor since the drain began.
const RATE_DROP_FACTOR: f64 = 100.0;
/// Number of consecutive samples with a low query rate that end a drain. One sample is not enough, because a distant
/// router may not have switched yet.
const QUIET_SAMPLES: u32 = 2;

#[derive(Debug)]
pub(super) struct Drain {
    begun: Instant,
    /// Maximum duration of the drain, even if queries still arrive.
    max_duration: Duration,
    /// Query rate at or below which all clients count as moved, in queries per second.
    quiet_rate: f64,
    last: (Instant, u64),
    quiet_samples: u32,
}

/// The query rates at the start of a drain, in queries per second.
pub(super) struct QueryRates {
    /// The rate of all queries at the anycast addresses just before the drain.
    pub(super) before: f64,
    /// The rate of the queries that this node's self-checks send.
    pub(super) own: f64,
}

impl Drain {
    /// Starts a drain. `queries` is the total query count so far. `before` is the current query rate, and `own` is the
    /// rate of the node's self-checks.
    pub(super) fn new(
        now: Instant,
        queries: u64,
        QueryRates { before, own }: QueryRates,
        max_duration: Duration,
    ) -> Self {
        let quiet_rate = own + (before / RATE_DROP_FACTOR).max(1.0);
        Self { begun: now, max_duration, quiet_rate, last: (now, queries), quiet_samples: 0 }
    }

    /// Returns whether the routes can be withdrawn. `queries` is the total number of queries received so far.
    pub(super) fn is_over(&mut self, now: Instant, queries: u64) -> bool {
        let elapsed = now.duration_since(self.last.0);
        if elapsed >= SAMPLE_INTERVAL {
            let rate = queries.saturating_sub(self.last.1) as f64 / elapsed.as_secs_f64();
            self.quiet_samples = if rate <= self.quiet_rate { self.quiet_samples + 1 } else { 0 };
            self.last = (now, queries);
        }
        self.quiet_samples >= QUIET_SAMPLES || now.duration_since(self.begun) >= self.max_duration
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drain_ends_when_quiet_or_after_timeout() {
        let (start, longest) = (Instant::now(), Duration::from_secs(60));
        let after = |seconds| start + Duration::from_secs(seconds);
        let mut drain = Drain::new(start, 5_000, QueryRates { before: 1_000.0, own: 4.0 }, longest);
        assert!(!drain.is_over(after(0), 5_100));
        assert!(!drain.is_over(after(1), 5_800));
        assert!(!drain.is_over(after(2), 5_810));
        assert!(!drain.is_over(after(3), 5_900), "the query rate rose again");
        assert!(!drain.is_over(after(4), 5_910));
        assert!(drain.is_over(after(5), 5_915));
        let mut stuck = Drain::new(start, 0, QueryRates { before: 1_000.0, own: 4.0 }, longest);
        assert!(!stuck.is_over(after(59), 59_000) && stuck.is_over(after(60), 60_000));
    }
}
