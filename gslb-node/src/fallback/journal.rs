//! The crash journal, which counts how often the node has crashed while building a serving set.
//! It is stored in the file `builds`.

use gslb_consensus::crash_file::CrashFile;
use gslb_consensus::disk_watch::DiskWatch;
use serde::{Deserialize, Serialize};
use std::path::Path;

use super::parts::{Suspect, Versions};

const FILE_BYTES: usize = 1_024;
/// Maximum number of entries in the file. An entry takes up to 50 bytes.
const ENTRIES_MAX: usize = 16;
/// Number of crashes after which a build counts as failed. A single crash may have another cause, such as an operator
/// or another process.
const DEATHS_MAX: u8 = 2;

pub(super) struct Journal {
    file: CrashFile<FILE_BYTES>,
    disk: DiskWatch,
    entries: Vec<Entry>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Entry {
    suspects: Vec<Suspect>,
    deaths: u8,
    /// The number of builds in progress.
    running: u8,
}

impl Journal {
    /// Opens the journal, and counts a crash for each build that the previous process did not finish.
    pub(super) fn open(data: &Path, disk: DiskWatch) -> Self {
        let (file, mut entries) = CrashFile::open::<Vec<Entry>>(&data.join("builds"));
        for entry in entries.iter_mut().filter(|entry| entry.running > 0) {
            (entry.deaths, entry.running) = (entry.deaths.saturating_add(1), 0);
            let parts: Vec<_> = entry.suspects.iter().map(|suspect| suspect.part).collect();
            tracing::warn!(?parts, deaths = entry.deaths, "this node died while it built a change");
        }
        let journal = Self { file, disk, entries };
        journal.save();
        journal
    }

    pub(super) fn has_failures(&self) -> bool {
        self.entries.iter().any(|entry| entry.deaths >= DEATHS_MAX)
    }

    /// Lists the parts of the state identified by `versions` that are suspected of crashing this node. The suspects of
    /// a failed build are listed only if that state still contains all of them.
    pub(super) fn failed(&self, versions: &Versions) -> impl Iterator<Item = &Suspect> {
        let failed = self.entries.iter().filter(|entry| entry.deaths >= DEATHS_MAX);
        failed.filter(|entry| entry.is_in(versions)).flat_map(|entry| &entry.suspects)
    }

    pub(super) fn begin(&mut self, suspects: &[Suspect]) {
        if let Some(entry) = self.entries.iter_mut().find(|entry| entry.suspects == suspects) {
            entry.running = entry.running.saturating_add(1);
        } else {
            // Inherit the crash count from earlier builds that included one of the same suspected parts of the state.
            // After a restart, the change that caused a crash may be built together with other changes.
            let overlaps =
                |entry: &&Entry| entry.suspects.iter().any(|suspect| suspects.contains(suspect));
            let deaths = self.entries.iter().filter(overlaps).map(|entry| entry.deaths).max();
            let deaths = deaths.unwrap_or(0).min(DEATHS_MAX - 1);
            if self.entries.len() == ENTRIES_MAX {
                self.entries.remove(0);
            }
            self.entries.push(Entry { suspects: suspects.to_vec(), deaths, running: 1 });
        }
        self.save();
    }

    pub(super) fn end(&mut self, suspects: &[Suspect]) {
        for entry in self.entries.iter_mut().filter(|entry| entry.suspects == suspects) {
            entry.running = entry.running.saturating_sub(1);
        }
        self.entries.retain(|entry| entry.running > 0 || entry.deaths > 0);
        self.save();
    }

    /// Resets the crash count of a build that crashed only once, if its changes are now served. The reset is saved with
    /// the next write of the journal.
    pub(super) fn clear_served(&mut self, served: &Versions) {
        let cleared = self.entries.iter_mut().filter(|entry| entry.deaths < DEATHS_MAX);
        cleared.filter(|entry| entry.is_in(served)).for_each(|entry| entry.deaths = 0);
    }

    /// Empties the file and stops writing to it.
    pub(super) fn close(&mut self) {
        self.file.close();
    }

    fn save(&self) {
        self.disk.timed(|| self.file.save(&self.entries));
    }
}

impl Entry {
    fn is_in(&self, versions: &Versions) -> bool {
        self.suspects.iter().all(|suspect| versions.contains(suspect))
    }
}
