//! Files of a log that stay within a size: `NAME.EXT` is written, full ones become `NAME-NUMBER.EXT`, the oldest go.

use super::writer::Output;
use crate::config::LogFiles;
use gslb_sync::IgnorePoison;
use std::fs::{self, File, Metadata, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard};

/// A file takes this part of the whole size, so no more than that is lost at once.
const PARTS: u64 = 8;
const FILE_MAX: u64 = 64 << 20;
/// What a file counts for at least, or restarts could leave any number of small ones.
const FILE_MIN: u64 = 4 << 10;

pub(super) struct Folder {
    config: LogFiles,
    name: &'static str,
    extension: &'static str,
    /// When the newest file that was removed had been written last, ms since 1970. Held while files are renamed.
    removed_until_ms: Mutex<u64>,
}

impl Folder {
    pub(super) fn new(config: LogFiles, name: &'static str, extension: &'static str) -> Arc<Self> {
        Arc::new(Self { config, name, extension, removed_until_ms: Mutex::default() })
    }

    /// All files, the newest first; each is there once, even if one is renamed meanwhile.
    pub(super) fn newest_first(&self) -> io::Result<impl Iterator<Item = io::Result<File>>> {
        let _still = self.removed_until_ms();
        let (current, full) = (File::open(self.current()), self.full()?);
        let all = [current].into_iter().chain(full.into_iter().map(|(_, path)| File::open(path)));
        Ok(all
            .filter(|file| !file.as_ref().is_err_and(|error| error.kind() == ErrorKind::NotFound)))
    }

    pub(super) fn removed_until_ms(&self) -> MutexGuard<'_, u64> {
        self.removed_until_ms.lock().ignore_poison()
    }

    fn current(&self) -> PathBuf {
        self.config.dir.join(format!("{}.{}", self.name, self.extension))
    }

    fn file_max(&self) -> u64 {
        (self.config.size_bytes / PARTS).min(FILE_MAX)
    }

    /// With their numbers, the newest first.
    fn full(&self) -> io::Result<Vec<(u64, PathBuf)>> {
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

    /// Begins a new file, and makes room for it. None is ever appended to: its last record may be cut off.
    fn rotate(&self) -> io::Result<File> {
        let mut removed_until_ms = self.removed_until_ms();
        fs::create_dir_all(&self.config.dir)?;
        let mut full = self.full()?;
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
        // Addresses of clients are not for every user of the machine.
        OpenOptions::new().write(true).create(true).truncate(true).mode(0o640).open(self.current())
    }
}

/// A time that no record of a file is newer than, ms since 1970: file systems round it down.
pub(super) fn written_ms(file: &Metadata) -> u64 {
    (file.mtime().max(0).cast_unsigned() + 1) * 1_000
}

pub(super) struct Files {
    folder: Arc<Folder>,
    /// What each file begins and ends with.
    first: Vec<u8>,
    last: Vec<u8>,
    file: Option<File>,
    length: u64,
}

impl Files {
    pub(super) fn new(folder: Arc<Folder>, first: Vec<u8>, last: Vec<u8>) -> Self {
        Self { folder, first, last, file: None, length: 0 }
    }

    fn append(&mut self, records: &[u8]) -> io::Result<()> {
        if self.length + records.len() as u64 > self.folder.file_max() {
            self.close()?;
        }
        let mut file = match self.file.take() {
            Some(file) => file,
            None => {
                let mut file = self.folder.rotate()?;
                file.write_all(&self.first)?;
                self.length = (self.first.len() + self.last.len()) as u64;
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
            io::Error::other(format!("{}: {error}", self.folder.current().display()))
        })
    }

    fn close(&mut self) -> io::Result<()> {
        self.file.take().map_or(Ok(()), |mut file| file.write_all(&self.last))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_stay_within_their_size_across_restarts_and_others_are_left_alone() {
        let dir = tempfile::tempdir().unwrap();
        let config = LogFiles { dir: dir.path().join("log"), size_bytes: 80_000 };
        let folder = Folder::new(config.clone(), "q", "txt");
        assert_eq!(folder.newest_first().unwrap().count(), 0);
        let texts = || -> Vec<String> {
            let files = folder.newest_first().unwrap();
            files.map(|file| io::read_to_string(file.unwrap()).unwrap()).collect()
        };
        for start in 0..2 {
            let mut files = Files::new(Arc::clone(&folder), b"<".into(), b">".into());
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
        assert!(*folder.removed_until_ms() > 0 && config.dir.join("q-notes.txt").exists());
    }
}
