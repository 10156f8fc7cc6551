//! Simulated time, which jumps ahead whenever all tasks are idle.

use std::time::Duration;
use tokio::runtime::{Builder, Runtime};

/// Creates the runtime of one run, with a single thread and simulated time.
pub(crate) fn paused_runtime() -> Runtime {
    Builder::new_current_thread().enable_time().start_paused(true).build().unwrap()
}

/// Sleeps in simulated time, without any delay in real time.
pub(crate) async fn sleep(time: Duration) {
    tokio::time::sleep(time).await;
}

pub(crate) async fn sleep_ms(ms: u64) {
    sleep(Duration::from_millis(ms)).await;
}
