//! Decides which readings of a load balancer's counters continue the previous one.
//!
//! The counters belong to one process. They fall at a restart, and jump in both directions if several replicas share
//! the probed address. The difference between two processes is their history, and must not count as new requests.

use super::counted::BalancerCounters;
use std::time::{Duration, Instant};

/// The number of readings after a start or a jump in which an unknown replica may still answer.
const DOUBTFUL_READINGS: u8 = 12;
const OTHERS_MAX: usize = 16;
/// The time for which a jump is a sign of replicas.
const EVIDENCE_TIME: Duration = Duration::from_secs(600);

#[derive(Default)]
pub(super) struct Readings {
    last: Option<(Instant, BalancerCounters)>,
    /// The requests per second between the last two readings, unless the counters jumped.
    rate: Option<f64>,
    /// The last counters of other processes, oldest first.
    others: Vec<BalancerCounters>,
    /// The number of readings since the last jump.
    steady: u8,
    /// The last three times at which the counters returned to those of another process.
    returns: [Option<Instant>; 3],
}

impl Readings {
    /// Records a reading, and returns the increase since the previous one if both come from the same process.
    pub(super) fn advance(
        &mut self,
        at: Instant,
        now: BalancerCounters,
    ) -> Option<BalancerCounters> {
        let (before, last) = self.last.replace((at, now))?;
        let has_returned =
            self.others.iter().any(|it| now.since(*it).is_some() && last.since(*it).is_none());
        self.others.retain(|it| now.since(*it).is_none());
        if has_returned {
            self.returns = [Some(at), self.returns[0], self.returns[1]];
        }
        let Some(added) = now.since(last).filter(|_| !has_returned) else {
            self.others.extend(now.since(last).is_none().then_some(last));
            self.others.drain(..self.others.len().saturating_sub(OTHERS_MAX));
            (self.rate, self.steady) = (None, 0);
            return None;
        };
        let seconds = at.saturating_duration_since(before).as_secs_f64().max(0.001);
        let expected = self.rate.replace(added.requests as f64 / seconds).unwrap_or(0.0) * seconds;
        self.steady = self.steady.saturating_add(1);
        // The first answer of an older replica looks like a burst of requests.
        let is_burst = added.requests as f64 > expected * 4.0 + 100.0;
        (self.steady > DOUBTFUL_READINGS || added.errors == 0 || !is_burst).then_some(added)
    }

    pub(super) fn shows_replicas(&self, now: Instant) -> bool {
        self.returns[2].is_some_and(|at| now.saturating_duration_since(at) < EVIDENCE_TIME)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the errors that count, and whether replicas show, for readings that are 10 s apart.
    fn errors(all: impl IntoIterator<Item = (u64, u64)>) -> (u64, bool) {
        let (mut readings, mut at, mut sum) = (Readings::default(), Instant::now(), 0);
        for (requests, errors) in all {
            at += Duration::from_secs(10);
            let counters = BalancerCounters { requests, errors, ..BalancerCounters::default() };
            sum += readings.advance(at, counters).map_or(0, |it| it.errors);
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
}
