//! Rotating log files with a total size limit. Records go to `NAME.EXT`, full files are renamed to `NAME-NUMBER.EXT`,
//! and the oldest files are removed.

use super::writer::Output;
use crate::config::LogFiles;
use parking_lot::{Mutex, MutexGuard};
use std::fs::{self, File, Metadata, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::PathBuf;
use std::sync::Arc;

/// Number of files that the size limit is divided into. One rotation therefore discards only that fraction of the log.
const PARTS: u64 = 8;
const FILE_MAX: u64 = 64 << 20;
/// Each file counts as at least this many bytes towards the size limit. Otherwise restarts could leave any number of
/// small files.
const FILE_MIN: u64 = 4 << 10;

pub(super) struct LogDirectory {
    config: LogFiles,
    name: &'static str,
    extension: &'static str,
    /// Modification time of the newest removed file, in ms since the Unix epoch. The lock is held while files are
    /// renamed.
    removed_until_ms: Mutex<u64>,
}

impl LogDirectory {
    pub(super) fn new(config: LogFiles, name: &'static str, extension: &'static str) -> Arc<Self> {
        Arc::new(Self { config, name, extension, removed_until_ms: Mutex::default() })
    }

    /// Opens all files, newest first. Each file is returned once, even if a rotation happens during the iteration.
    pub(super) fn newest_first(&self) -> io::Result<impl Iterator<Item = io::Result<File>>> {
        let _rotation_lock = self.removed_until_ms();
        let (current, full) = (File::open(self.current()), self.rotated_files()?);
        let all = [current].into_iter().chain(full.into_iter().map(|(_, path)| File::open(path)));
        Ok(all
            .filter(|file| !file.as_ref().is_err_and(|error| error.kind() == ErrorKind::NotFound)))
    }

    pub(super) fn removed_until_ms(&self) -> MutexGuard<'_, u64> {
        self.removed_until_ms.lock()
    }

    fn current(&self) -> PathBuf {
        self.config.dir.join(format!("{}.{}", self.name, self.extension))
    }

    fn file_max(&self) -> u64 {
        (self.config.size_bytes / PARTS).min(FILE_MAX)
    }

    /// Returns the numbers and paths of the rotated files, newest first.
    fn rotated_files(&self) -> io::Result<Vec<(u64, PathBuf)>> {
        let entries = match fs::read_dir(&self.config.dir) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let numbered = |path: PathBuf| {
            let rest = path.file_name()?.to_str()?.strip_prefix(self.name)?.strip_prefix('-')?;
            Some((rest.strip_suffix(self.extension)?.strip_suffix('.')?.parse().ok()?, path))
        };
        let mut full: Vec<_> = entries.filter_map(|entry| numbered(entry.ok()?.path())).collect();
        full.sort_by(|a, b| b.cmp(a));
        Ok(full)
    }

    /// Starts a new file, and removes old files to make room for it. An existing file is never appended to, because its
    /// last record may be truncated.
    fn rotate(&self) -> io::Result<File> {
        let mut removed_until_ms = self.removed_until_ms();
        fs::create_dir_all(&self.config.dir)?;
        let mut full = self.rotated_files()?;
        if fs::metadata(self.current()).is_ok_and(|current| current.len() > 0) {
            let number = full.first().map_or(1, |(newest, _)| newest.saturating_add(1));
            let path =
                self.config.dir.join(format!("{}-{number:08}.{}", self.name, self.extension));
            fs::rename(self.current(), &path)?;
            full.insert(0, (number, path));
        }
        let mut used = self.file_max();
        for (_, path) in full {
            let file = fs::metadata(&path)?;
            used += file.len().max(FILE_MIN);
            if used > self.config.size_bytes {
                *removed_until_ms = written_ms(&file).max(*removed_until_ms);
                fs::remove_file(path)?;
            }
        }
        // The file contains client addresses, so it must not be world-readable.
        OpenOptions::new().write(true).create(true).truncate(true).mode(0o640).open(self.current())
    }
}

/// Returns an upper bound for the time of a file's newest record, in ms since the Unix epoch. Rounds up, because file
/// systems round modification times down.
pub(super) fn written_ms(file: &Metadata) -> u64 {
    (file.mtime().max(0).cast_unsigned() + 1) * 1_000
}

pub(super) struct Files {
    directory: Arc<LogDirectory>,
    /// The bytes that start each file. The next field, `footer`, holds the bytes that end each file.
    header: Vec<u8>,
    footer: Vec<u8>,
    file: Option<File>,
    length: u64,
}

impl Files {
    pub(super) fn new(directory: Arc<LogDirectory>, header: Vec<u8>, footer: Vec<u8>) -> Self {
        Self { directory, header, footer, file: None, length: 0 }
    }

    fn append(&mut self, records: &[u8]) -> io::Result<()> {
        if self.length + records.len() as u64 > self.directory.file_max() {
            self.close()?;
        }
        let mut file = match self.file.take() {
            Some(file) => file,
            None => {
                let mut file = self.directory.rotate()?;
                file.write_all(&self.header)?;
                self.length = (self.header.len() + self.footer.len()) as u64;
                file
            }
        };
        file.write_all(records)?;
        self.length += records.len() as u64;
        self.file = Some(file);
        Ok(())
    }
}

impl Output for Files {
    fn write(&mut self, records: &[u8]) -> io::Result<()> {
        let appended = self.append(records);
        appended.map_err(|error| {
            io::Error::other(format!("{}: {error}", self.directory.current().display()))
        })
    }

    fn close(&mut self) -> io::Result<()> {
        self.file.take().map_or(Ok(()), |mut file| file.write_all(&self.footer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotation_respects_size_limit_and_unrelated_files() {
        let dir = tempfile::tempdir().unwrap();
        let config = LogFiles { dir: dir.path().join("log"), size_bytes: 80_000 };
        let directory = LogDirectory::new(config.clone(), "q", "txt");
        assert_eq!(directory.newest_first().unwrap().count(), 0);
        let texts = || -> Vec<String> {
            let files = directory.newest_first().unwrap();
            files.map(|file| io::read_to_string(file.unwrap()).unwrap()).collect()
        };
        for start in 0..2 {
            let mut files = Files::new(Arc::clone(&directory), b"<".into(), b">".into());
            for number in start * 100..(start + 1) * 100 {
                files.write(format!("{number:999}\n").as_bytes()).unwrap();
                assert!(texts().concat().len() <= 80_000);
            }
            files.close().unwrap();
            fs::write(config.dir.join("q-notes.txt"), [0; 90_000]).unwrap();
        }
        let kept = texts();
        assert!(kept.iter().all(|text| text.starts_with('<') && text.ends_with('>')));
        let lines = kept.iter().rev().flat_map(|text| text[1..text.len() - 1].lines());
        let numbers: Vec<u32> = lines.map(|line| line.trim().parse().unwrap()).collect();
        assert_eq!(numbers, (136..200).collect::<Vec<_>>());
        assert!(*directory.removed_until_ms() > 0 && config.dir.join("q-notes.txt").exists());
    }
}
