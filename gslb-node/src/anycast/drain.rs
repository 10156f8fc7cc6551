//! Whether the queries of a site that is drained have gone elsewhere.

use std::time::{Duration, Instant};

/// How often queries are counted.
pub(super) const ROUND: Duration = Duration::from_secs(1);
/// What is left if the queries have moved, of those before: one in so many.
const LEFT: f64 = 100.0;
/// So many quiet rounds in a row end a drain: a router far away may not have moved yet.
const QUIET: u32 = 2;

#[derive(Debug)]
pub(super) struct Drain {
    begun: Instant,
    /// It ends then, whatever still comes.
    longest: Duration,
    /// Queries a second that are left once all clients have moved.
    quiet: f64,
    last: (Instant, u64),
    rounds: u32,
}

/// The query rates at the start of a drain, in queries per second.
pub(super) struct QueryRates {
    /// The rate of all queries so far.
    pub(super) before: f64,
    /// The rate of this node's own checks.
    pub(super) own: f64,
}

impl Drain {
    /// One that begins: `before` and `own` are the queries a second until now, and those of the node's own checks.
    pub(super) fn new(
        now: Instant,
        queries: u64,
        QueryRates { before, own }: QueryRates,
        longest: Duration,
    ) -> Self {
        let quiet = own + (before / LEFT).max(1.0);
        Self { begun: now, longest, quiet, last: (now, queries), rounds: 0 }
    }

    /// Whether the routes can be withdrawn; `queries` is how many came in all.
    pub(super) fn is_over(&mut self, now: Instant, queries: u64) -> bool {
        let passed = now.duration_since(self.last.0);
        if passed >= ROUND {
            let rate = queries.saturating_sub(self.last.1) as f64 / passed.as_secs_f64();
            self.rounds = if rate <= self.quiet { self.rounds + 1 } else { 0 };
            self.last = (now, queries);
        }
        self.rounds >= QUIET || now.duration_since(self.begun) >= self.longest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drain_ends_once_the_queries_have_moved_or_by_time() {
        let (start, longest) = (Instant::now(), Duration::from_secs(60));
        let after = |seconds| start + Duration::from_secs(seconds);
        let mut drain = Drain::new(start, 5_000, QueryRates { before: 1_000.0, own: 4.0 }, longest);
        assert!(!drain.is_over(after(0), 5_100));
        assert!(!drain.is_over(after(1), 5_800));
        assert!(!drain.is_over(after(2), 5_810));
        assert!(!drain.is_over(after(3), 5_900), "some came back");
        assert!(!drain.is_over(after(4), 5_910));
        assert!(drain.is_over(after(5), 5_915));
        let mut stuck = Drain::new(start, 0, QueryRates { before: 1_000.0, own: 4.0 }, longest);
        assert!(!stuck.is_over(after(59), 59_000) && stuck.is_over(after(60), 60_000));
    }
}
