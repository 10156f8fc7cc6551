//! The clocks of the node. All other code reads the time through this crate.
//!
//! ```text
//! now      monotonic: intervals, deadlines, ages; follows tokio's paused time in tests
//! unix_ms  wall clock: timestamps for display and for the leader's cluster time
//! ticks    timer for periodic tasks; a late tick delays the following ticks
//! ```

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use tokio::time::{Interval, MissedTickBehavior, interval};

/// Returns the time of the monotonic clock. Inside a paused tokio runtime, returns the time of that runtime.
pub fn now() -> Instant {
    tokio::time::Instant::now().into_std()
}

/// Returns the wall-clock time in ms since the Unix epoch, or 0 if the clock is set to an earlier time.
pub fn unix_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// Returns a timer that ticks immediately and then once per `period`.
pub fn ticks(period: Duration) -> Interval {
    let mut ticks = interval(period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}
