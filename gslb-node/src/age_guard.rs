//! Keeps a history from deleting records for their age while the clock may be wrong.
//!
//! After a jump or a gap of more than a day, deletion waits for a day of running time. The file `clock` in the history's
//! directory carries the last time and the remaining wait across restarts.

use gslb_clock as clock;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::Instant;

const DAY_MS: u64 = 86_400_000;

/// The running time between two writes of the file. A restart prolongs the wait by at most this time.
const SAVE_INTERVAL_MS: u64 = 600_000;

/// The content of the file, as JSON.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
enum Stored {
    V1 { seen_ms: u64, wait_ms: u64 },
}

#[derive(Debug)]
pub(crate) struct AgeGuard {
    path: PathBuf,
    /// The result of the last call, and its instant.
    last: Option<(Stored, Instant)>,
    unsaved_ms: u64,
}

impl AgeGuard {
    pub(crate) fn new(directory: &Path) -> Self {
        Self { path: directory.join("clock"), last: None, unsaved_ms: SAVE_INTERVAL_MS }
    }

    /// Returns whether records may be deleted for their age at `now_ms`. Call this at least hourly. Blocks on file I/O.
    pub(crate) fn permits(&mut self, now_ms: u64) -> bool {
        let now = clock::now();
        let stored = || serde_json::from_slice(&std::fs::read(&self.path).ok()?).ok();
        // Without the file, the time of the last run is unknown.
        let unknown = Stored::V1 { seen_ms: now_ms, wait_ms: DAY_MS };
        let (Stored::V1 { seen_ms, wait_ms }, at) =
            self.last.unwrap_or_else(|| (stored().unwrap_or(unknown), now));
        let ran_ms = u64::try_from((now - at).as_millis()).unwrap_or(u64::MAX);
        let has_jumped = seen_ms.saturating_add(ran_ms).abs_diff(now_ms) > DAY_MS;
        let wait_ms = if has_jumped { DAY_MS } else { wait_ms.saturating_sub(ran_ms) };
        let current = Stored::V1 { seen_ms: now_ms, wait_ms };
        (self.last, self.unsaved_ms) =
            (Some((current, now)), self.unsaved_ms.saturating_add(ran_ms));
        if has_jumped || self.unsaved_ms >= SAVE_INTERVAL_MS {
            // A file that is torn, missing or outdated only prolongs the wait.
            let written =
                std::fs::write(&self.path, serde_json::to_vec(&current).unwrap_or_default());
            self.unsaved_ms = if written.is_ok() { 0 } else { SAVE_INTERVAL_MS };
        }
        wait_ms == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    const HOUR_MS: u64 = DAY_MS / 24;

    /// Runs a node for at most `limit` hours. Returns the hours until deletion is permitted, or `None`.
    async fn run(guard: &mut AgeGuard, now_ms: &mut u64, limit: u64) -> Option<u64> {
        for hours in 0..limit {
            if guard.permits(*now_ms) {
                return Some(hours);
            }
            tokio::time::advance(Duration::from_millis(HOUR_MS)).await;
            *now_ms += HOUR_MS;
        }
        None
    }

    #[tokio::test(start_paused = true)]
    async fn jump_or_gap_of_over_a_day_stops_deletion_for_a_day_of_running_time() {
        let (dir, mut now_ms) = (tempfile::tempdir().unwrap(), 20_000 * DAY_MS);
        let mut guard = AgeGuard::new(dir.path());
        assert_eq!(run(&mut guard, &mut now_ms, 99).await, Some(24));
        let day_ms = DAY_MS.cast_signed();
        for restarts in [false, true] {
            for (jump_ms, hours) in [(day_ms + 1, 24), (-day_ms - 1, 24), (day_ms, 0)] {
                now_ms = now_ms.saturating_add_signed(jump_ms);
                if restarts {
                    guard = AgeGuard::new(dir.path());
                }
                assert_eq!(run(&mut guard, &mut now_ms, 99).await, Some(hours), "{jump_ms}");
            }
        }
        now_ms += 700 * DAY_MS;
        assert_eq!(run(&mut guard, &mut now_ms, 11).await, None);
        now_ms += 20 * HOUR_MS;
        assert_eq!(run(&mut AgeGuard::new(dir.path()), &mut now_ms, 99).await, Some(14));
    }
}
