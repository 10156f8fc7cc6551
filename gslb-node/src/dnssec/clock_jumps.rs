//! Detects forward jumps of cluster time. Caches do not expire sooner because of a jump, so each wait for them starts
//! again.
//!
//! A scheduled rollover starts only once the new time has lasted for a minute (`SCHEDULE_CHECK_INTERVAL` in
//! `leader.rs`), so that a clock error that is corrected at once starts none.

use super::Dnssec;
use gslb_model::limits::CACHED_MS_MAX;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The gain on the monotonic clock above which cluster time has jumped. The voters' clocks may differ by less.
const JUMP_MIN: Duration = Duration::from_secs(5);

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The times by which waits for caches are measured.
#[derive(Clone, Copy)]
pub(crate) struct WaitClock {
    /// Cluster time.
    pub(super) now_ms: u64,
    /// The time for which cluster time has not jumped.
    pub(super) steady_ms: u64,
}

impl WaitClock {
    /// Returns the earliest end of a wait that was planned from `since_ms` to `until_ms`.
    pub(super) fn end_ms(self, since_ms: u64, until_ms: u64) -> u64 {
        match until_ms.saturating_sub(since_ms).min(CACHED_MS_MAX).saturating_sub(self.steady_ms) {
            0 => until_ms,
            left_ms => until_ms.max(self.now_ms + left_ms),
        }
    }
}

impl Dnssec {
    /// Checks for a jump, and returns the clock and the time since the last jump.
    pub(super) fn wait_clock(&self) -> (WaitClock, Option<Duration>) {
        let mut jumps = self.clock_jumps.lock();
        let now_ms = self.context.cluster.time_ms();
        let since_jump = jumps.since_last(now_ms, Instant::now());
        // The clocks may also have jumped while this node was down.
        let steady = since_jump.unwrap_or_else(|| self.context.started.elapsed());
        (WaitClock { now_ms, steady_ms: steady.as_millis() as u64 }, since_jump)
    }

    /// Checks for jumps until the node stops, so that a follower reports the same deadlines as the leader.
    pub(crate) async fn watch_clock(self: Arc<Self>) {
        loop {
            sleep(POLL_INTERVAL).await;
            self.wait_clock();
        }
    }
}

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
    fn since_last(&mut self, cluster_ms: u64, now: Instant) -> Option<Duration> {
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
    fn wait_ends_no_sooner_than_its_length_after_a_jump() {
        let end_ms = |now_ms, steady_ms| WaitClock { now_ms, steady_ms }.end_ms(100, 160);
        assert_eq!((end_ms(110, 20), end_ms(110, 500)), (160, 160));
        assert_eq!((end_ms(900, 0), end_ms(959, 59), end_ms(960, 60)), (960, 960, 160));
    }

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
