//! Detects when files have been replaced and must be read again.

use std::fs;
use std::mem::replace;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

/// File metadata that changes with the contents: device, inode, size and timestamps. `None` if the file is missing.
type Fingerprint = Option<([u64; 3], [i64; 4])>;

pub(crate) struct WatchedFiles {
    pub(crate) paths: Vec<PathBuf>,
    /// The fingerprints of the files when they were last read.
    read: Vec<Fingerprint>,
    /// The fingerprints of the files at the last poll.
    seen: Vec<Fingerprint>,
}

impl WatchedFiles {
    /// Starts watching files that the caller is about to read.
    pub(crate) fn new(paths: Vec<PathBuf>) -> Self {
        let current = fingerprints(&paths);
        Self { paths, read: current.clone(), seen: current }
    }

    /// Returns whether the files have been replaced. A replacement is only reported once two consecutive polls find the
    /// same files. A file may still be incomplete, and several files are replaced one at a time.
    pub(crate) fn poll_replaced(&mut self) -> bool {
        let before = replace(&mut self.seen, fingerprints(&self.paths));
        self.seen == before && self.seen != self.read
    }

    /// Records that the files were read. Returns false if they changed during the read, in which case the next poll
    /// detects the change.
    pub(crate) fn note_read(&mut self) -> bool {
        let are_same = fingerprints(&self.paths) == self.seen;
        if are_same {
            self.read.clone_from(&self.seen);
        }
        are_same
    }
}

fn fingerprints(paths: &[PathBuf]) -> Vec<Fingerprint> {
    let fingerprint = |path: &PathBuf| {
        let metadata = fs::metadata(path).ok()?;
        // Include the ctime, which also changes with the owner and mode. Such a change may make an unreadable file
        // readable.
        let times =
            [metadata.mtime(), metadata.mtime_nsec(), metadata.ctime(), metadata.ctime_nsec()];
        Some(([metadata.dev(), metadata.ino(), metadata.len()], times))
    };
    paths.iter().map(fingerprint).collect()
}
