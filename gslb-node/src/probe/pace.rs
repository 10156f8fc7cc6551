//! Limits the rate of events, such as the starts of probes.

use std::time::Duration;
use tokio::time::Instant;

/// The number of probes per second that one IP address always admits.
pub(super) const ADDRESS_RATE: u32 = 100;

/// A rate limiter. Each event takes a time slot, and unused slots remain for the duration of one burst.
#[derive(Debug)]
pub(super) struct Pace {
    spacing: Duration,
    burst: Duration,
    next: Option<Instant>,
}

impl Pace {
    pub(super) fn new(per_second: u32, burst: Duration) -> Self {
        Self { spacing: Duration::from_secs(1) / per_second.max(1), burst, next: None }
    }

    pub(super) fn for_address() -> Self {
        Self::new(ADDRESS_RATE, Duration::from_millis(100))
    }

    pub(super) fn set_rate(&mut self, per_second: u32) {
        self.spacing = Self::new(per_second, self.burst).spacing;
    }

    /// Returns the time of the next slot, which is in the past if slots went unused.
    pub(super) fn free_at(&self, now: Instant) -> Instant {
        let earliest = now.checked_sub(self.burst).unwrap_or(now);
        self.next.map_or(earliest, |next| next.max(earliest))
    }

    /// Returns the time from which taking a slot leaves half a burst for more important events.
    pub(super) fn spare_at(&self, now: Instant) -> Instant {
        self.free_at(now) + self.burst / 2
    }

    /// Takes the next slot and returns its time.
    pub(super) fn reserve(&mut self, now: Instant) -> Instant {
        let at = self.free_at(now);
        self.next = Some(at + self.spacing);
        at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn starts_are_evenly_spaced_after_burst() {
        let (mut pace, now) = (Pace::for_address(), Instant::now());
        let waits = [(); 211].map(|()| (pace.reserve(now) - now).as_millis());
        assert_eq!([waits[10], waits[11], waits[210]], [0, 10, 2_000]);
    }
}
