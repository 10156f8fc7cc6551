//! Decides whether the counters of a load balancer have restarted from zero since the previous reading.
//!
//! A young process proves nothing: HAProxy with `shm-stats-file` takes over the counters of its predecessor, and an
//! outage of a backend restarts the timer that shows the age. The counts must also fit that age.

use std::collections::VecDeque;
use std::time::Duration;

use super::super::counted::BalancerCounters;

/// The amount by which an age in whole seconds can differ from the true one.
const AGE_ERROR_S: f64 = 1.0;
/// The factor by which the requests of a new process may exceed the known rate.
const SURGE_MAX: f64 = 4.0;
/// The number of requests that fit any age, because a quiet service has no steady rate.
const FEW_REQUESTS: f64 = 10.0;
/// The number of successive readings that can establish a new rate.
const PROOF_READINGS: usize = 3;
/// The highest rate that counts and ages can establish, in requests per second. Higher counts are kept ones.
const PROVEN_RATE_MAX: f64 = 100_000.0;

/// The time since a process started, or since it loaded its configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::probe) struct Age(pub(in crate::probe::check::balancer) Duration);

impl Age {
    pub(in crate::probe) fn exact(seconds: u64) -> Self {
        Self(Duration::from_secs(seconds))
    }
}

/// The requests in a reading, and the age of its process.
#[derive(Clone, Copy)]
struct Sample {
    requests: f64,
    age_s: f64,
}

impl Sample {
    /// Returns the requests per second, if the counters started with the process.
    fn rate(self) -> f64 {
        self.requests / self.age_s.max(AGE_ERROR_S)
    }

    fn fits(self, rate: f64) -> bool {
        self.requests <= SURGE_MAX * rate * (self.age_s + AGE_ERROR_S) + FEW_REQUESTS
    }

    /// Returns whether the count is slightly above that of a much older process.
    fn continues(self, old: Self) -> bool {
        (old.requests..1.25 * old.requests).contains(&self.requests)
            && old.age_s > 3.0 * (self.age_s + AGE_ERROR_S)
    }

    /// Returns whether one rate explains the requests of both processes, within two standard deviations.
    fn shares_rate_with(self, other: Self) -> bool {
        self.lowest_rate() <= other.highest_rate() && other.lowest_rate() <= self.highest_rate()
    }

    fn lowest_rate(self) -> f64 {
        (self.requests - 2.0 * self.requests.sqrt()) / (self.age_s + AGE_ERROR_S)
    }

    fn highest_rate(self) -> f64 {
        if self.age_s <= AGE_ERROR_S {
            return f64::INFINITY;
        }
        (self.requests + 2.0 * self.requests.sqrt()) / (self.age_s - AGE_ERROR_S)
    }
}

#[derive(Default)]
pub(super) struct Restarts {
    /// The requests per second of one process.
    rate: Option<f64>,
    /// The latest readings with an age, newest first.
    samples: VecDeque<Sample>,
    previous: Process,
    /// The latest reading of an old process, unless the counters have restarted since.
    old: Option<Sample>,
    /// Whether a young process has continued `old`.
    keeps_counters: bool,
}

/// The process behind a reading, compared with the reading before.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Process {
    /// The process is older than the reading before, or its age is unknown.
    #[default]
    Old,
    /// The process is younger, but its counters may have a history.
    Young,
    /// The process is younger, and its counters started with it.
    Restarted,
}

impl Restarts {
    /// Records the rate between two readings. The known rate rises gradually, because the readings may have come from
    /// two replicas.
    pub(super) fn record_rate(&mut self, rate: f64) {
        let average = self.samples.front().map(|sample| sample.rate());
        let limit = self.rate.or(average).map_or(rate, |known| SURGE_MAX * known + FEW_REQUESTS);
        self.rate = Some(rate.min(limit));
    }

    pub(super) fn was_young(&self) -> bool {
        self.previous != Process::Old
    }

    /// Records a reading that follows `last` after `elapsed`. Returns the requests per second of the new process if
    /// the counters have restarted.
    pub(super) fn detect(
        &mut self,
        last: BalancerCounters,
        now: BalancerCounters,
        elapsed: Duration,
        age: Option<Age>,
    ) -> Option<f64> {
        let previous = std::mem::take(&mut self.previous);
        let sample = Sample { requests: now.requests as f64, age_s: age?.0.as_secs_f64() };
        self.samples.push_front(sample);
        self.samples.truncate(PROOF_READINGS);

        if sample.age_s > elapsed.as_secs_f64() + AGE_ERROR_S {
            self.old = Some(sample);
            return None;
        }
        self.keeps_counters |= self.old.is_some_and(|old| sample.continues(old));

        let has_restarted = match now.since(last) {
            None => sample.fits(self.rate.unwrap_or(0.0)) || self.has_proven_new_rate(),
            Some(added) => {
                previous == Process::Restarted
                    && self.is_another_restart(sample, added.requests, elapsed)
            }
        };
        if !has_restarted {
            self.previous = Process::Young;
            return None;
        }

        self.previous = Process::Restarted;
        self.old = None;
        self.keeps_counters = false;
        self.rate = Some(sample.rate());
        self.rate
    }

    /// Returns whether the latest counts are proportional to their ages. If each reading comes from another process,
    /// nothing else shows the rate at the start or after a surge.
    fn has_proven_new_rate(&self) -> bool {
        if self.keeps_counters || self.samples.len() < PROOF_READINGS {
            return false;
        }
        self.samples.iter().all(|sample| {
            sample.rate() <= PROVEN_RATE_MAX
                && self.samples.iter().all(|other| sample.shares_rate_with(*other))
        })
    }

    /// Returns whether another restart explains counters that have not fallen better than `added` new requests do.
    fn is_another_restart(&self, sample: Sample, added: u64, elapsed: Duration) -> bool {
        // Equal counts at different ages belong to an idle service.
        let has_same_age = self.samples.get(1).is_some_and(|last| last.age_s == sample.age_s);
        if added == 0 && !has_same_age {
            return false;
        }

        let rate = self.rate.unwrap_or(0.0);
        let error_if_restarted = (sample.requests - rate * sample.age_s).abs();
        let error_if_kept = (added as f64 - rate * elapsed.as_secs_f64()).abs();
        sample.fits(rate) && error_if_restarted < error_if_kept
    }
}
