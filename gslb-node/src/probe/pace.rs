//! Limits the number of probes that start per second.

use gslb_sync::IgnorePoison;
use std::sync::Mutex;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// A rate limiter for probe starts. Each start takes a time slot, and the slots have a minimum spacing.
///
/// A short burst passes without delay, so that probes can catch up after a brief stall.
#[derive(Debug)]
pub(super) struct Pace {
    apart: Duration,
    burst: Duration,
    /// Time of the next free slot. It is in the past if slots went unused.
    next: Mutex<Option<Instant>>,
}

/// Size of a burst, as the time whose slots may be used at once: a tenth of a second.
const BURST: Duration = Duration::from_millis(100);

impl Pace {
    /// Creates a limiter that allows `per_second` starts per second, but at least one.
    pub(super) fn new(per_second: u32) -> Self {
        let apart = Duration::from_secs(1) / per_second.max(1);
        Self { apart, burst: BURST.max(apart), next: Mutex::new(None) }
    }

    pub(super) async fn turn(&self) {
        let at = self.take(Instant::now());
        sleep_until(at).await;
    }

    /// Reserves the next slot and returns its time.
    fn take(&self, now: Instant) -> Instant {
        let mut next = self.next.lock().ignore_poison();
        // Unused slots accumulate up to one burst.
        let earliest = now.checked_sub(self.burst).unwrap_or(now);
        let at = next.unwrap_or(earliest).max(earliest);
        *next = Some(at + self.apart);
        at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn after_a_burst_turns_are_as_far_apart_as_the_cap_says() {
        let pace = Pace::new(100);
        let start = Instant::now();
        for _ in 0..11 {
            pace.turn().await;
        }
        assert_eq!(start.elapsed(), Duration::ZERO, "a tenth of a second's starts, and one");
        for _ in 0..200 {
            pace.turn().await;
        }
        let took = start.elapsed();
        assert!((Duration::from_millis(1_990)..=Duration::from_millis(2_010)).contains(&took));
    }

    #[tokio::test(start_paused = true)]
    async fn one_a_second_is_one_a_second() {
        let pace = Pace::new(1);
        let start = Instant::now();
        for _ in 0..5 {
            pace.turn().await;
        }
        assert!(start.elapsed() >= Duration::from_secs(3));
    }
}
