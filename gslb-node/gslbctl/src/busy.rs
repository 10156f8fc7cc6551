//! Retries for busy nodes. A busy node sends `Retry-After`, and `gslbctl` retries after that delay, up to a total
//! limit.

use crate::print::Output;
use reqwest::header::{HeaderMap, RETRY_AFTER};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Maximum total time that one request waits for busy nodes.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// Minimum delay before a retry, even if `Retry-After` is shorter.
const PAUSE_MIN: Duration = Duration::from_millis(100);

/// The time that one request may still spend waiting for busy nodes.
pub(super) struct RetryBudget {
    deadline: Instant,
}

impl RetryBudget {
    /// Creates the retry budget for a new request.
    pub(super) fn new() -> Self {
        Self { deadline: Instant::now() + WAIT_MAX }
    }

    /// Sleeps for the delay that the node requested, and reports the wait on a terminal. Returns `false` without
    /// sleeping if the delay exceeds the remaining budget.
    pub(super) async fn wait(&self, server: &str, pause: Duration, output: Option<Output>) -> bool {
        let pause = pause.max(PAUSE_MIN);
        if Instant::now() + pause > self.deadline {
            return false;
        }
        if let Some(output) = output {
            let seconds = pause.as_secs_f64();
            output.progress(&format!("{server} is busy; retrying in {seconds} s"));
        }
        sleep(pause).await;
        true
    }
}

/// Returns the delay in the `Retry-After` header, or `None` if the header is missing or not a number of seconds.
pub(super) fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let seconds = headers.get(RETRY_AFTER)?.to_str().ok()?.trim().parse().ok()?;
    Some(Duration::from_secs(seconds))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn retry_waits_are_bounded() {
        let (budget, start) = (RetryBudget::new(), Instant::now());
        let mut waits = 0;
        while budget.wait("a", Duration::from_secs(7), None).await {
            waits += 1;
        }
        assert_eq!((waits, start.elapsed()), (8, Duration::from_secs(56)));
        assert!(!budget.wait("a", Duration::from_secs(u32::MAX.into()), None).await);
        assert!(budget.wait("a", Duration::ZERO, None).await, "the remaining budget can be used");
        assert!(start.elapsed() > Duration::from_secs(56), "every retry has a minimum delay");
    }

    #[test]
    fn retry_after_is_parsed_as_seconds() {
        let read = |text: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(RETRY_AFTER, text.parse().unwrap());
            retry_after(&headers)
        };
        assert_eq!(read("2"), Some(Duration::from_secs(2)));
        assert_eq!((read("soon"), read("-1")), (None, None));
        assert_eq!(retry_after(&HeaderMap::new()), None);
    }
}
