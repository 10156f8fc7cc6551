//! Polls a condition until a deadline. The polling functions multiply their timeout by the slowdown factor, which is
//! above 1 on slow machines.

use gslb_slowdown::scaled;
use std::fmt::Debug;
use std::time::{Duration, Instant};

/// Default timeout of a wait. It only detects a hang, so no result depends on how fast a debug build computes.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(180);

const INTERVAL_MIN: Duration = Duration::from_millis(25);

const INTERVAL_MAX: Duration = Duration::from_millis(300);

/// Returns the pause before the next poll. It grows with the total time waited and with the duration of the last poll.
/// A poll may start a process, so frequent polls would take CPU time from the awaited work.
fn interval(waited: Duration, took: Duration) -> Duration {
    (waited / 10).max(took * 3).clamp(INTERVAL_MIN, INTERVAL_MAX)
}

/// Calls `probe` repeatedly until it returns `Ok`, and returns that value. Panics after the default timeout.
#[track_caller]
pub fn until<T, E: Debug>(label: &str, probe: impl FnMut() -> Result<T, E>) -> T {
    until_within(DEFAULT_TIMEOUT, label, probe)
}

/// Calls `probe` repeatedly until it returns `Ok`, with a custom timeout for slow conditions.
#[track_caller]
pub fn until_within<T, E: Debug>(
    timeout: Duration,
    label: &str,
    mut probe: impl FnMut() -> Result<T, E>,
) -> T {
    let (start, timeout) = (Instant::now(), scaled(timeout));
    loop {
        let poll_start = Instant::now();
        match probe() {
            Ok(value) => return value,
            // A slow poll may have begun long before the deadline, so only a poll that began after it is the last.
            Err(reason) if poll_start - start > timeout => {
                panic!("waited {timeout:?} for {label}; the last poll returned: {reason:?}")
            }
            Err(_) => std::thread::park_timeout(interval(start.elapsed(), poll_start.elapsed())),
        }
    }
}

/// Calls `poll` repeatedly until its result satisfies `predicate`, and returns that result.
#[track_caller]
pub fn until_matches<T: Debug>(
    label: &str,
    mut poll: impl FnMut() -> T,
    predicate: impl Fn(&T) -> bool,
) -> T {
    until(label, || {
        let seen = poll();
        if predicate(&seen) { Ok(seen) } else { Err(seen) }
    })
}

/// Calls `condition` repeatedly until it returns true.
#[track_caller]
pub fn until_true(label: &str, mut condition: impl FnMut() -> bool) {
    until(label, || if condition() { Ok(()) } else { Err("not yet") });
}

/// Blocks for `duration`, which is not scaled. Use it only where elapsed time is itself the condition and nothing can
/// be observed, such as a cache that expires in a stopped process.
pub fn let_time_pass(duration: Duration) {
    let end = Instant::now() + duration;
    while let Some(left) = end.checked_duration_since(Instant::now()) {
        std::thread::park_timeout(left);
    }
}
