//! Simulated time, which jumps ahead whenever all tasks are idle.

use std::time::Duration;

/// Sleeps in simulated time, without any delay in real time.
pub(crate) async fn sleep(time: Duration) {
    tokio::time::sleep(time).await;
}

pub(crate) async fn sleep_ms(ms: u64) {
    sleep(Duration::from_millis(ms)).await;
}
