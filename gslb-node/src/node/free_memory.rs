//! Returns the memory that periodic work has freed to the system.
//!
//! glibc keeps freed memory in the arena of the thread that allocated it. The load history and the forecasts run on
//! changing threads, so in time every arena would keep their peak.

use gslb_budget::memory_in_use;
use gslb_clock as clock;
use gslb_serve::release_free_memory;
use std::time::Duration;
use tokio::task::spawn_blocking;

const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Memory must grow by one part in this many before it is released. A release locks each arena in turn, for a time that
/// grows with the heap, so a large node should do it rarely.
const GROWTH_DIVISOR: u64 = 8;

/// The lowest memory use since the last release, in bytes.
struct LowWaterMark(u64);

impl LowWaterMark {
    /// Records the current memory use, and returns whether it has grown enough for a release.
    fn is_exceeded_by(&mut self, bytes: u64) -> bool {
        self.0 = self.0.min(bytes);
        bytes - self.0 > self.0 / GROWTH_DIVISOR
    }
}

/// Releases free memory whenever the node has grown. Never returns.
pub(super) async fn release_after_growth() {
    let (mut mark, mut ticks) = (LowWaterMark(memory_in_use()), clock::ticks(CHECK_INTERVAL));
    loop {
        ticks.tick().await;
        if mark.is_exceeded_by(memory_in_use()) {
            // Use the normal priority, because other threads may be waiting for an arena's lock.
            let _ = spawn_blocking(release_free_memory).await;
            // Release again later, because the work that caused the growth may still be running.
            ticks.tick().await;
            let _ = spawn_blocking(release_free_memory).await;
            mark = LowWaterMark(memory_in_use());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_is_measured_from_the_lowest_use() {
        let mut mark = LowWaterMark(1_600);
        let exceeded = [1_800, 800, 850, 900, 901].map(|bytes| mark.is_exceeded_by(bytes));
        assert_eq!(exceeded, [false, false, false, false, true]);
    }
}
