//! Simulated time, which jumps ahead whenever all tasks are idle.

use std::time::Duration;

/// Sleeps in simulated time, without any delay in real time.
pub(crate) async fn pass(time: Duration) {
    tokio::time::sleep(time).await;
}

pub(crate) async fn pass_ms(ms: u64) {
    pass(Duration::from_millis(ms)).await;
}
