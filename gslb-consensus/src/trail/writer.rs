//! Appends audit records to the files, writing each record exactly once.

use super::{insert, line, read};
use gslb_identity::{create_new, create_private_dir};
use gslb_state::{AuditEntry, AuditHash};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// File size in bytes after which the writer starts a new file.
const FILE_BYTES: u64 = 8 << 20;

/// The position of the newest record that has been written, or `None` while the files are empty.
#[derive(Clone, Copy, Default)]
pub(super) struct End(Option<(u32, u64, u64)>);

impl End {
    /// The end of files that should hold every record.
    #[cfg(test)]
    pub(super) const COMPLETE: Self = Self(Some((u32::MAX, u64::MAX, u64::MAX)));

    /// Returns whether this record or a later record has been written.
    pub(super) fn holds(self, entry: &AuditEntry) -> bool {
        self.0 >= Some(entry.sort_key())
    }

    /// Returns the number of the newest written record, or 0.
    pub(super) fn number(self) -> u64 {
        self.0.map_or(0, |(_, _, number)| number)
    }
}

pub(super) struct Writer {
    dir: PathBuf,
    /// Number and length of the file being appended to. `None` if the next record starts a new file.
    file: Option<(u64, u64)>,
    newest_file: u64,
    /// Whether the header of `file` is known to allow records with an app.
    takes_apps: bool,
    /// The position and hash of the newest record.
    last: Option<((u32, u64, u64), AuditHash)>,
    file_bytes: u64,
    /// Number of times that a record did not link to the previously written record.
    gaps: u64,
}

impl Writer {
    /// Opens the audit directory, and removes a line that a crash left incomplete at the end of the newest file.
    pub(super) fn open(dir: PathBuf) -> io::Result<Self> {
        create_private_dir(&dir)?;
        insert::finish(&dir)?;
        let mut writer = Self {
            dir,
            file: None,
            newest_file: 0,
            takes_apps: false,
            last: None,
            file_bytes: FILE_BYTES,
            gaps: 0,
        };
        for (number, path) in read::files(&writer.dir)?.into_iter().rev() {
            if writer.newest_file == 0 {
                writer.newest_file = number;
                writer.file = Some((number, cut_to_whole_lines(&path)?));
            }
            let records = read::records(&path)?;
            let newest = records.iter().rev().find_map(|(_, record)| record.as_ref().ok());
            if let Some(entry) = newest {
                writer.last = Some((entry.sort_key(), entry.hash));
                break;
            }
        }
        Ok(writer)
    }

    #[cfg(test)]
    pub(super) fn with_files_of(mut self, bytes: u64) -> Self {
        self.file_bytes = bytes;
        self
    }

    pub(super) fn dir(&self) -> &Path {
        &self.dir
    }

    pub(super) fn gaps(&self) -> u64 {
        self.gaps
    }

    /// Updates the writer after a file was renumbered.
    pub(super) fn on_renumbered(&mut self, from: u64, to: u64) {
        if let Some((number, _)) = self.file.as_mut().filter(|(number, _)| *number == from) {
            *number = to;
        }
        self.newest_file = self.newest_file.max(to);
    }

    /// Updates the writer after file `from` was cut at `cut` bytes, and its tail became a new file with the given
    /// number and length.
    pub(super) fn on_split(&mut self, from: u64, cut: u64, tail: u64, length: u64) {
        self.takes_apps = false;
        if let Some((number, current_length)) =
            self.file.as_mut().filter(|(number, _)| *number == from)
        {
            // The file being appended to was split. If its second half is now the newest file, continue appending
            // there.
            (*number, *current_length) =
                if tail > self.newest_file { (tail, length) } else { (from, cut) };
        }
        self.newest_file = self.newest_file.max(tail);
    }

    /// Updates the length of a file whose first records were deleted.
    pub(super) fn on_shrunk(&mut self, file: u64, length: u64) {
        self.takes_apps = false;
        if let Some((_, current_length)) = self.file.as_mut().filter(|(number, _)| *number == file)
        {
            *current_length = length;
        }
    }

    /// Updates the writer after all files were moved away. File numbers keep rising, so that a position in a moved file
    /// never refers to a new file.
    pub(super) fn on_emptied(&mut self) {
        (self.file, self.last) = (None, None);
    }

    /// Returns the hash of the newest record in the files.
    pub(super) fn last_hash(&self) -> Option<AuditHash> {
        self.last.map(|(_, hash)| hash)
    }

    pub(super) fn end(&self) -> End {
        End(self.last.map(|(position, _)| position))
    }

    /// Appends the records that are not yet in the files, and syncs them to disk.
    ///
    /// After an error, the writer rereads the files before it writes anything else.
    pub(super) fn append(&mut self, entries: &[Arc<AuditEntry>]) -> io::Result<()> {
        let done = self.try_append(entries);
        if done.is_err() {
            // The file may now end with an incomplete line.
            match Self::open(self.dir.clone()) {
                Ok(reopened) => {
                    let (file_bytes, gaps) = (self.file_bytes, self.gaps);
                    *self = Self { file_bytes, gaps, ..reopened };
                }
                // Never append after an incomplete line. Make the next record start a new file.
                Err(_) => self.file = None,
            }
        }
        done
    }

    fn try_append(&mut self, entries: &[Arc<AuditEntry>]) -> io::Result<()> {
        let new: Vec<_> = entries.iter().filter(|entry| !self.end().holds(entry)).collect();
        let mut entries = new.into_iter().peekable();
        while let Some(first) = entries.peek() {
            let (follows, has_app) = (self.follows(first), first.app.is_some());
            let fits = follows && (self.takes_apps || !has_app);
            let (number, mut length) = match self.file {
                Some((number, length)) if length < self.file_bytes && fits => (number, length),
                // Start a new file after a gap, so that the missing records can later be inserted between two files.
                _ => self.begin_file(has_app)?,
            };
            self.gaps += u64::from(!follows);
            let mut text = String::new();
            let mut last: Option<((u32, u64, u64), AuditHash)> = None;
            while let Some(entry) = entries.next_if(|entry| {
                let follows = last.is_none_or(|(_, hash)| hash == entry.previous);
                let fits = follows && (self.takes_apps || entry.app.is_none());
                fits && length + (text.len() as u64) < self.file_bytes
            }) {
                text.push_str(&line::write(entry).map_err(io::Error::other)?);
                last = Some((entry.sort_key(), entry.hash));
            }
            let path = read::path(&self.dir, number);
            let mut file = OpenOptions::new().append(true).open(path)?;
            file.write_all(text.as_bytes())?;
            file.sync_data()?;
            length += text.len() as u64;
            self.file = Some((number, length));
            self.last = last.or(self.last);
        }
        Ok(())
    }

    /// Returns whether a record links to the newest written record. In an empty trail, only the chain's first record
    /// qualifies.
    fn follows(&self, entry: &AuditEntry) -> bool {
        self.last.map_or(entry.number <= 1, |(_, hash)| hash == entry.previous)
    }

    fn begin_file(&mut self, has_app: bool) -> io::Result<(u64, u64)> {
        create_private_dir(&self.dir)?;
        let number = self.newest_file + 1;
        self.takes_apps |= has_app;
        let head = line::head(self.takes_apps);
        let mut file = create_new(&read::path(&self.dir, number), 0o600)?;
        self.newest_file = number;
        file.write_all(head.as_bytes())?;
        file.sync_all()?;
        File::open(&self.dir)?.sync_all()?;
        let begun = (number, head.len() as u64);
        self.file = Some(begun);
        Ok(begun)
    }
}

/// Removes an incomplete line from the end of a file, and returns the remaining length.
///
/// Returns `u64::MAX` if no complete line remains. Such a file lacks its header, so the writer must treat it as full.
fn cut_to_whole_lines(path: &Path) -> io::Result<u64> {
    let bytes = fs::read(path)?;
    let whole = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
    if whole < bytes.len() {
        let file = OpenOptions::new().write(true).open(path)?;
        file.set_len(whole as u64)?;
        file.sync_all()?;
    }
    Ok(if whole == 0 { u64::MAX } else { whole as u64 })
}
