//! Files that are read again once they were replaced.

use std::fs;
use std::mem::replace;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

/// What tells one content of a file from another without reading it; none: no file.
type Mark = Option<([u64; 3], [i64; 4])>;

pub(crate) struct WatchedFiles {
    pub(crate) paths: Vec<PathBuf>,
    /// What they were when they were read.
    read: Vec<Mark>,
    /// What they were at the last look.
    seen: Vec<Mark>,
}

impl WatchedFiles {
    /// Files that are about to be read.
    pub(crate) fn new(paths: Vec<PathBuf>) -> Self {
        let marks = marks(&paths);
        Self { paths, read: marks.clone(), seen: marks }
    }

    /// Whether they were replaced. They must be seen twice alike: one may still be written, and several are replaced one
    /// by one.
    pub(crate) fn are_new(&mut self) -> bool {
        let before = replace(&mut self.seen, marks(&self.paths));
        self.seen == before && self.seen != self.read
    }

    /// Notes that they were read. False if they were written to meanwhile: the next look sees them change.
    pub(crate) fn note_read(&mut self) -> bool {
        let are_same = marks(&self.paths) == self.seen;
        if are_same {
            self.read.clone_from(&self.seen);
        }
        are_same
    }
}

fn marks(paths: &[PathBuf]) -> Vec<Mark> {
    let mark = |path: &PathBuf| {
        let of = fs::metadata(path).ok()?;
        // The last two change with owner and mode: what could not be read may be readable by now.
        let times = [of.mtime(), of.mtime_nsec(), of.ctime(), of.ctime_nsec()];
        Some(([of.dev(), of.ino(), of.len()], times))
    };
    paths.iter().map(mark).collect()
}
