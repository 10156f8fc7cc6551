//! Decides which readings of a load balancer's counters continue the previous one.
//!
//! The counters belong to one process. They fall at a restart, and jump in both directions if several replicas share
//! the probed address. The difference between two processes is their history, and must not count as new requests.
//!
//! Counters that have restarted since the previous reading have no history, so all their requests count. This is the
//! only way to see the requests of a load balancer that is reloaded more often than it is probed.

#[cfg(test)]
mod properties;
mod restarts;
#[cfg(test)]
mod tests;

use super::counted::BalancerCounters;
pub(in crate::probe) use restarts::Age;
use restarts::Restarts;
use std::time::{Duration, Instant};

/// The number of readings after a start or a jump in which an unknown replica may still answer.
const DOUBTFUL_READINGS: u8 = 12;
const OTHERS_MAX: usize = 16;
/// The time for which a jump is a sign of replicas.
const EVIDENCE_TIME: Duration = Duration::from_secs(600);

/// The requests that a reading adds to those of the earlier readings.
pub(super) struct Increase {
    pub(super) counters: BalancerCounters,
    /// The start of the period of these requests, if a restart has made it later than the previous reading.
    pub(super) restarted_at: Option<Instant>,
}

#[derive(Default)]
pub(super) struct Readings {
    last: Option<(Instant, BalancerCounters)>,
    restarts: Restarts,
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
    /// Returns whether the age of the process can affect how the reading `now` counts.
    pub(super) fn needs_age(&self, now: BalancerCounters) -> bool {
        self.restarts.was_young() || self.last.is_some_and(|(_, last)| now.since(last).is_none())
    }

    /// Records a reading from a process of the given age. Returns `None` if its new requests are unknown.
    pub(super) fn advance(
        &mut self,
        at: Instant,
        now: BalancerCounters,
        age: Option<Age>,
    ) -> Option<Increase> {
        let (before, last) = self.last.replace((at, now))?;
        let elapsed = at.saturating_duration_since(before);

        if let Some(rate) = self.restarts.detect(last, now, elapsed, age)
            && let Some(Age(age)) = age
        {
            self.rate = Some(rate);
            // The next reading may still come from an older replica.
            self.steady = 0;
            return Some(Increase {
                counters: now.since_restart(last),
                restarted_at: Some(before + elapsed.saturating_sub(age)),
            });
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
        let rate = added.requests as f64 / seconds;
        let expected = self.rate.replace(rate).unwrap_or(0.0) * seconds;
        self.steady = self.steady.saturating_add(1);
        // The first answer of an older replica looks like a burst of requests.
        let is_burst = added.requests as f64 > expected * 4.0 + 100.0;
        if !is_burst {
            self.restarts.record_rate(rate);
        }
        (self.steady > DOUBTFUL_READINGS || added.errors == 0 || !is_burst).then_some(added)
    }

    pub(super) fn shows_replicas(&self, now: Instant) -> bool {
        self.returns[2].is_some_and(|at| now.saturating_duration_since(at) < EVIDENCE_TIME)
    }
}
