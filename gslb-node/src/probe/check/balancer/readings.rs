//! Decides which readings of a load balancer's counters continue the previous one.
//!
//! The counters belong to one process. They fall at a restart, and jump in both directions if several replicas share
//! the probed address. The difference between two processes is their history, and must not count as new requests.
//!
//! A process that started after the previous reading has no history, so all its requests count. This is the only way to
//! see the requests of a load balancer that is reloaded more often than it is probed.

use super::counted::BalancerCounters;
use std::time::{Duration, Instant};

/// The number of readings after a start or a jump in which an unknown replica may still answer.
const DOUBTFUL_READINGS: u8 = 12;
const OTHERS_MAX: usize = 16;
/// The time for which a jump is a sign of replicas.
const EVIDENCE_TIME: Duration = Duration::from_secs(600);

/// The amount by which an age in whole seconds can differ from the true one.
const AGE_ERROR: Duration = Duration::from_secs(1);

/// The age of a process, according to a timer that starts again at each outage of a backend.
#[derive(Clone, Copy)]
pub(in crate::probe) struct Age {
    pub(super) at_least: Duration,
    pub(super) outages: u64,
}

impl Age {
    #[cfg(test)]
    pub(in crate::probe) fn exact(seconds: u64) -> Self {
        Self { at_least: Duration::from_secs(seconds), outages: 0 }
    }

    /// Combines the timers of two backends of one process.
    pub(super) fn combine(self, other: Self) -> Self {
        Self {
            at_least: self.at_least.max(other.at_least),
            outages: self.outages.min(other.outages),
        }
    }

    /// Returns whether the process has started since a reading that was taken `elapsed` ago.
    fn has_started_since(self, earlier: Option<Self>, elapsed: Duration) -> bool {
        if self.outages == 0 {
            return self.at_least <= elapsed + AGE_ERROR;
        }
        // Without a further outage, the timer of the same process would have kept running.
        let has_new_outage = earlier.is_none_or(|earlier| self.outages > earlier.outages);
        !has_new_outage && self.at_least.saturating_add(2 * AGE_ERROR) <= elapsed
    }
}

/// The requests that a reading adds to those of the earlier readings.
pub(super) struct Increase {
    pub(super) counters: BalancerCounters,
    /// The start of the period of these requests, if a restart has made it later than the previous reading.
    pub(super) restarted_at: Option<Instant>,
}

#[derive(Default)]
pub(super) struct Readings {
    last: Option<(Instant, BalancerCounters, Option<Age>)>,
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
    /// Records a reading from a process of the given age. Returns `None` if its new requests are unknown.
    pub(super) fn advance(
        &mut self,
        at: Instant,
        now: BalancerCounters,
        age: Option<Age>,
    ) -> Option<Increase> {
        let (before, last, last_age) = self.last.replace((at, now, age))?;
        let elapsed = at.saturating_duration_since(before);

        if let Some(age) = age
            && age.has_started_since(last_age, elapsed)
        {
            // The next reading may still come from an older replica.
            self.steady = 0;
            let restarted_at = before + elapsed.saturating_sub(age.at_least);
            return Some(Increase { counters: now, restarted_at: Some(restarted_at) });
        }

        let counters = self.difference(at, elapsed, last, now)?;
        Some(Increase { counters, restarted_at: None })
    }

    /// Returns the difference between two successive readings, if both come from the same process.
    fn difference(
        &mut self,
        at: Instant,
        elapsed: Duration,
        last: BalancerCounters,
        now: BalancerCounters,
    ) -> Option<BalancerCounters> {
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
        let seconds = elapsed.as_secs_f64().max(0.001);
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

    /// Reads a load balancer every 10 s for ten minutes. It has 100 requests and 30 errors per second, and is reloaded
    /// every `period_s`. Returns the number of discarded readings, and whether replicas have shown.
    fn with_reloads(period_s: u64, phase_s: u64) -> (usize, bool) {
        let mut readings = Readings::default();
        let start = Instant::now();
        let mut discarded = 0;
        let mut shows_replicas = false;
        for second in (0..600).step_by(10) {
            let at = start + Duration::from_secs(second);
            let uptime_s = (second + phase_s) % period_s;
            let counters = BalancerCounters::new(uptime_s * 100, uptime_s * 30);
            match readings.advance(at, counters, Some(Age::exact(uptime_s))) {
                Some(added) => assert!(added.counters.errors <= 11 * 30, "an error counts twice"),
                None => discarded += 1,
            }
            shows_replicas |= readings.shows_replicas(at);
        }
        (discarded, shows_replicas)
    }

    #[test]
    fn reloads_are_no_replicas_and_lose_no_reading() {
        for period_s in 2..90 {
            for phase_s in 0..period_s.min(10) {
                let (discarded, shows_replicas) = with_reloads(period_s, phase_s);
                // The first reading has no predecessor, and the first difference has no rate to be compared with.
                assert!(discarded <= 2 && !shows_replicas, "every {period_s} s, from {phase_s} s");
            }
        }
    }

    /// Returns the errors that readings every 10 s add up to. Each has the errors, the timer and the outages of a page.
    fn errors_with_outages(pages: &[(u64, u64, u64)]) -> u64 {
        let mut readings = Readings::default();
        let mut at = Instant::now();
        let mut sum = 0;
        for &(errors, timer_s, outages) in pages {
            at += Duration::from_secs(10);
            let age = Age { at_least: Duration::from_secs(timer_s), outages };
            let added = readings.advance(at, BalancerCounters::new(errors, errors), Some(age));
            sum += added.map_or(0, |added| added.counters.errors);
        }
        sum
    }

    #[test]
    fn reloads_are_recognised_if_each_process_starts_with_an_outage() {
        assert_eq!(errors_with_outages(&[(30, 3, 1), (30, 3, 1), (20, 2, 1)]), 50);
    }

    #[test]
    fn an_outage_of_the_backend_is_no_reload() {
        let flapping = [(900, 500, 0), (900, 0, 1), (900, 9, 1), (900, 3, 2), (900, 1, 4)];
        assert_eq!(errors_with_outages(&flapping), 0);
    }

    #[test]
    fn past_errors_of_a_replica_do_not_count_beside_one_that_is_reloaded() {
        let mut readings = Readings::default();
        let start = Instant::now();
        for turn in 0..60 {
            let (requests, errors, uptime_s) = if turn % 3 == 0 {
                (20, 0, 4)
            } else {
                (90_000 + turn * 50, 900, 7_000 + turn * 10)
            };
            let counters = BalancerCounters::new(requests, errors);
            let at = start + Duration::from_secs(turn * 10);
            let added = readings.advance(at, counters, Some(Age::exact(uptime_s)));
            assert_eq!(added.map_or(0, |added| added.counters.errors), 0, "reading {turn}");
        }
    }
}
