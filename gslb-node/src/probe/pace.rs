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
    spacing: Duration,
    burst: Duration,
    /// Time of the next free slot. It is in the past if slots went unused.
    next: Mutex<Option<Instant>>,
}

/// Size of a burst, as a duration. All time slots within this duration may be used at once.
const BURST: Duration = Duration::from_millis(100);

impl Pace {
    /// Creates a limiter that allows `per_second` starts per second, but at least one.
    pub(super) fn new(per_second: u32) -> Self {
        let spacing = Duration::from_secs(1) / per_second.max(1);
        Self { spacing, burst: BURST.max(spacing), next: Mutex::new(None) }
    }

    pub(super) async fn wait_for_slot(&self) {
        let at = self.reserve(Instant::now());
        sleep_until(at).await;
    }

    /// Returns whether a start would have to wait.
    pub(super) fn is_busy(&self) -> bool {
        self.next.lock().ignore_poison().is_some_and(|next| next > Instant::now())
    }

    /// Reserves the next slot and returns its time.
    fn reserve(&self, now: Instant) -> Instant {
        let mut next = self.next.lock().ignore_poison();
        // Unused slots accumulate up to one burst.
        let earliest = now.checked_sub(self.burst).unwrap_or(now);
        let at = next.unwrap_or(earliest).max(earliest);
        *next = Some(at + self.spacing);
        at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn starts_are_evenly_spaced_after_burst() {
        let pace = Pace::new(100);
        let start = Instant::now();
        for _ in 0..11 {
            pace.wait_for_slot().await;
        }
        assert_eq!(start.elapsed(), Duration::ZERO, "a tenth of a second's starts, and one");
        for _ in 0..200 {
            pace.wait_for_slot().await;
        }
        let took = start.elapsed();
        assert!((Duration::from_millis(1_990)..=Duration::from_millis(2_010)).contains(&took));
    }

    #[tokio::test(start_paused = true)]
    async fn limit_of_one_per_second_holds() {
        let pace = Pace::new(1);
        let start = Instant::now();
        for _ in 0..5 {
            pace.wait_for_slot().await;
        }
        assert!(start.elapsed() >= Duration::from_secs(3));
    }
}
