//! Counts how often an observer's process dies while it receives, stores or loads a full state.
//!
//! After such a crash, the observer reads the feed without large objects, such as large zones, to learn the log index
//! of the configuration. It then fetches the complete state once more. If it crashes again, it skips the large objects
//! until the configuration changes.
//!
//! ```text
//! crash --> follow without the large objects --> learn the configuration's index --> fetch the complete state
//!                        ^                                    ^                        |            | stored
//!                        `--- stay until the index changes ---|------- crash ----------'            v
//!                                          `------------------'                              crash count reset
//! ```
//!
//! The feed sends the configuration's index after the objects, so the index is unknown at the first crash. The count is
//! in the file `feed-deaths`.

use crate::crash_file::CrashFile;
use parking_lot::{Mutex, MutexGuard};
use std::path::Path;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

const FILE_BYTES: usize = 32;
/// Number of crashes after which the observer stops fetching the large objects of a configuration, such as large zones.
/// A single crash may have another cause, such as an operator or another process.
const DEATHS_MAX: u8 = 2;

/// A shared handle to the crash counter. The default value is not backed by a file.
#[derive(Clone, Debug, Default)]
pub(crate) struct Deaths(Arc<Mutex<Journal>>);

#[derive(Debug, Default)]
struct Journal {
    file: CrashFile<FILE_BYTES>,
    record: Record,
    skips_large: bool,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Record {
    deaths: u8,
    /// The number of attempts to receive, store or load a full state that are in progress.
    running: u8,
    /// Log index of the configuration whose complete state was last fetched after a crash.
    config_index: Option<u64>,
}

/// A guard that marks work on a full state as in progress. If the process dies before the guard is dropped, the next
/// start counts a crash.
pub(super) struct Attempt(Deaths);

impl Deaths {
    /// Opens the file of the crash counter. Counts a crash if the previous process died while it handled a full state.
    pub(super) fn open(path: &Path) -> Self {
        let (file, mut record) = CrashFile::open::<Record>(path);
        if record.running > 0 {
            (record.deaths, record.running) = (record.deaths.saturating_add(1), 0);
            tracing::warn!(
                deaths = record.deaths,
                "this observer died while it received, stored or loaded the state"
            );
        }
        let journal = Journal { file, skips_large: record.deaths > 0, record };
        journal.save();
        Self(Arc::new(Mutex::new(journal)))
    }

    /// Returns whether this observer has crashed twice while handling a full state.
    pub(super) fn has_failed(&self) -> bool {
        self.lock().record.deaths >= DEATHS_MAX
    }

    /// Returns whether the next feed stream should be read without its large objects, such as large zones.
    pub(super) fn skips_large(&self) -> bool {
        self.lock().skips_large
    }

    /// Returns whether to try fetching the full state for this configuration. If that attempt crashes too, the observer
    /// does not try the same configuration again.
    pub(super) fn should_retry(&self, config_index: u64) -> bool {
        let mut journal = self.lock();
        let record = &mut journal.record;
        if record.deaths >= DEATHS_MAX && record.config_index == Some(config_index) {
            return false;
        }
        (record.deaths, record.config_index) = (DEATHS_MAX - 1, Some(config_index));
        journal.skips_large = false;
        journal.save();
        true
    }

    pub(super) fn attempt(&self) -> Attempt {
        self.change(|record| record.running = record.running.saturating_add(1));
        Attempt(self.clone())
    }

    /// Resets the crash count.
    pub(crate) fn reset(&self) {
        self.change(|record| (record.deaths, record.config_index) = (0, None));
    }

    fn change(&self, change: impl FnOnce(&mut Record)) {
        let mut journal = self.lock();
        change(&mut journal.record);
        journal.save();
    }

    fn lock(&self) -> MutexGuard<'_, Journal> {
        self.0.lock()
    }
}

impl Journal {
    fn save(&self) {
        self.file.save(&self.record);
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        self.0.change(|record| record.running = record.running.saturating_sub(1));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn config_is_skipped_after_two_crashes_until_replaced() {
        let data = tempfile::tempdir().unwrap();
        let path = data.path().join("feed-deaths");
        let die = |deaths: &Deaths| {
            std::mem::forget(deaths.attempt());
            Deaths::open(&path)
        };
        drop(Deaths::open(&path).attempt());
        assert!(!Deaths::open(&path).skips_large());

        let deaths = die(&Deaths::open(&path));
        assert!(deaths.skips_large() && !deaths.has_failed());
        assert!(deaths.should_retry(7) && !deaths.skips_large());
        let deaths = die(&deaths);
        assert!(deaths.has_failed() && !deaths.should_retry(7) && deaths.skips_large());

        assert!(deaths.should_retry(9));
        let deaths = die(&deaths);
        assert!(!deaths.should_retry(9));
        deaths.reset();
        assert!(!Deaths::open(&path).skips_large());
    }
}
