//! Detects forward jumps of cluster time. Caches do not expire sooner because of a jump, so each wait for them starts
//! again.

use std::time::Duration;
use tokio::time::Instant;

/// The gain on the monotonic clock above which cluster time has jumped. The voters' clocks may differ by less.
const JUMP_MIN: Duration = Duration::from_secs(5);

pub(super) struct ClockJumps {
    /// Cluster time at the last check in ms, and the instant of that check.
    checked: (u64, Instant),
    last_jump: Option<Instant>,
}

impl ClockJumps {
    pub(super) fn new(cluster_ms: u64, now: Instant) -> Self {
        Self { checked: (cluster_ms, now), last_jump: None }
    }

    /// Checks for a jump, and returns the time since the last one was detected.
    pub(super) fn since_last(&mut self, cluster_ms: u64, now: Instant) -> Option<Duration> {
        let (before_ms, at) = std::mem::replace(&mut self.checked, (cluster_ms, now));
        if Duration::from_millis(cluster_ms.saturating_sub(before_ms)) > now - at + JUMP_MIN {
            self.last_jump = Some(now);
        }
        self.last_jump.map(|at| now - at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_gain_on_the_monotonic_clock_is_a_jump() {
        let start = Instant::now();
        let mut jumps = ClockJumps::new(0, start);
        let mut check =
            |ms, s| jumps.since_last(ms, start + Duration::from_secs(s)).map(|it| it.as_secs());
        assert_eq!(check(15_000, 10), None);
        assert_eq!(check(20_000, 20), None, "half speed");
        assert_eq!(check(35_001, 30), Some(0));
        assert_eq!(check(45_001, 40), Some(10));
    }
}
