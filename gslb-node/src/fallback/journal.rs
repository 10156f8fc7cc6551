//! The crash journal, which counts how often the node has crashed while building a serving set.
//!
//! The file `builds` has a fixed size and is overwritten in place, so a write is cheap and works on a full disk. The
//! file is not synced, because it only has to survive a crash of the process, not of the machine.

use serde::{Deserialize, Serialize};
use std::fs::{File, OpenOptions};
use std::io::Read as _;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use super::parts::{Suspect, Versions};

const FORMAT: u8 = 1;
const FILE_BYTES: usize = 1_024;
/// Maximum number of entries in the file. An entry takes up to 50 bytes.
const ENTRIES_MAX: usize = 16;
/// Number of crashes after which a build counts as failed. A single crash may have another cause, such as an operator
/// or another process.
const DEATHS_MAX: u8 = 2;

pub(super) struct Journal {
    /// `None` if the file cannot be written, or the node is stopping.
    file: Option<File>,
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
    pub(super) fn open(data: &Path) -> Self {
        let mut options = OpenOptions::new();
        let file =
            options.read(true).write(true).create(true).truncate(false).open(data.join("builds"));
        let mut file =
            file.inspect_err(|error| tracing::warn!(%error, "cannot open the build journal")).ok();
        let mut bytes = Vec::new();
        file.iter_mut().for_each(|file| drop(file.read_to_end(&mut bytes)));
        let mut entries: Vec<Entry> = match bytes.split_first() {
            Some((&FORMAT, body)) => postcard::from_bytes(body).unwrap_or_default(),
            _ => Vec::new(),
        };
        for entry in entries.iter_mut().filter(|entry| entry.running > 0) {
            (entry.deaths, entry.running) = (entry.deaths.saturating_add(1), 0);
            let parts: Vec<_> = entry.suspects.iter().map(|suspect| suspect.part).collect();
            tracing::warn!(?parts, deaths = entry.deaths, "this node died while it built a change");
        }
        let journal = Self { file, entries };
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
        if let Some(file) = self.file.take() {
            let _ = file.write_all_at(&[0; FILE_BYTES], 0);
        }
    }

    fn save(&self) {
        let Some(file) = &self.file else { return };
        let mut bytes = postcard::to_extend(&self.entries, vec![FORMAT]).unwrap_or_default();
        bytes.resize(FILE_BYTES, 0);
        if let Err(error) = file.write_all_at(&bytes, 0) {
            tracing::debug!(%error, "cannot write the build journal");
        }
    }
}

impl Entry {
    fn is_in(&self, versions: &Versions) -> bool {
        self.suspects.iter().all(|suspect| versions.contains(suspect))
    }
}
