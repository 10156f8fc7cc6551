//! Inserts audit records into a gap, by writing them to a new file between the existing files. If no file number is
//! free there, the later files are renumbered first. If the gap is inside a file, that file is split first.
//!
//! ```text
//!  00000007 | gap | 00000008       no free number: files from 8 on are renumbered, newest first
//!  00000007 | gap | 00010008  -->  00010007 00010006 ..  one file per page, newest first
//!  a gap within 00000007:          copy the rest to NUMBER.tail, truncate, then rename the copy
//! ```
//!
//! After every step, the files in numeric order contain each record exactly once, in chain order. [`finish`] completes
//! an operation that a crash interrupted.

use super::gap::Gap;
use super::writer::Writer;
use super::{line, read};
use gslb_identity::write_atomic;
use gslb_state::AuditEntry;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::Path;

/// Amount added to file numbers to make room for inserted files.
const RENUMBER_OFFSET: u64 = 10_000;

/// The extension that older releases gave to incomplete files. Such files are deleted after a crash.
const OLD_PART: &str = "part";

/// The extension of a temporary file that holds the second half of a split file. It is used until the original file has
/// been truncated.
const TAIL: &str = "tail";

impl Writer {
    /// Writes the newest missing records of a gap to a new file, and returns that file's number.
    pub(super) fn insert(&mut self, gap: &Gap, entries: &[AuditEntry]) -> io::Result<u64> {
        if !read::path(self.dir(), gap.file).exists() {
            return Err(io::Error::other("the audit files were replaced during the repair"));
        }
        // The records after the gap must start a file. If they start in the middle of a file, split that file. Line 1
        // is the header.
        let next_file = if gap.line > 2 { self.split(gap.file, gap.line)? } else { gap.file };
        let number = self.free_below(next_file)?;
        let mut text = line::head(entries.iter().any(|entry| entry.app.is_some()));
        for entry in entries {
            text.push_str(&line::write(entry).map_err(io::Error::other)?);
        }
        self.put(number, &text, read::EXTENSION)?;
        Ok(number)
    }

    /// Returns a free file number directly below `next_file`. Renumbers the later files if there is none.
    fn free_below(&mut self, next_file: u64) -> io::Result<u64> {
        let files = read::files(self.dir())?;
        let below =
            files.iter().map(|(number, _)| *number).filter(|number| *number < next_file).max();
        if next_file - below.unwrap_or(0) > 1 {
            return Ok(next_file - 1);
        }
        for (number, path) in files.iter().rev().take_while(|(number, _)| *number >= next_file) {
            fs::rename(path, read::path(self.dir(), number + RENUMBER_OFFSET))?;
            self.on_renumbered(*number, number + RENUMBER_OFFSET);
        }
        File::open(self.dir())?.sync_all()?;
        Ok(next_file + RENUMBER_OFFSET - 1)
    }

    /// Moves the lines from `line` onwards into a new file, and returns that file's number.
    fn split(&mut self, file: u64, line: usize) -> io::Result<u64> {
        let next = read::files(self.dir())?.into_iter().map(|(number, _)| number);
        let tail = match next.filter(|number| *number > file).min() {
            Some(next) => self.free_below(next)?,
            None => file + RENUMBER_OFFSET,
        };
        let bytes = fs::read(read::path(self.dir(), file))?;
        let mut ends = (1..).zip(&bytes).filter(|(_, byte)| **byte == b'\n').map(|(end, _)| end);
        // Cut at the end of the preceding line. Line numbers start at 1.
        let cut = ends.nth(line - 2).unwrap_or(bytes.len());
        let tail_bytes = bytes.get(cut..).unwrap_or_default();
        let text = line::head_for(tail_bytes) + &String::from_utf8_lossy(tail_bytes);
        self.put(tail, &text, TAIL)?;
        finish(self.dir())?;
        self.on_split(file, cut as u64, tail, text.len() as u64);
        Ok(tail)
    }

    fn put(&self, number: u64, text: &str, extension: &str) -> io::Result<()> {
        let path = read::path(self.dir(), number).with_extension(extension);
        write_atomic(&path, text.as_bytes(), 0o600)
    }
}

/// Completes operations that a crash interrupted. Deletes incomplete files, and truncates files whose tail was copied.
pub(super) fn finish(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        match path.extension().and_then(|extension| extension.to_str()) {
            Some("tmp" | OLD_PART) => fs::remove_file(&path)?,
            Some(TAIL) => finish_split(dir, &path)?,
            _ => {}
        }
    }
    Ok(())
}

/// Completes the split of a file. Truncates the original file where the copied records begin, and gives the copy its
/// final name.
fn finish_split(dir: &Path, tail: &Path) -> io::Result<()> {
    let number = tail.file_stem().and_then(|stem| stem.to_str()?.parse::<u64>().ok());
    let (Some(number), Some(first)) = (number, read::first(tail)?) else {
        return fs::remove_file(tail);
    };
    let below = read::files(dir)?.into_iter().rfind(|(other, _)| *other < number);
    if let Some((_, path)) = below {
        let bytes = fs::read(&path)?;
        let copied = line::write(&first).map_err(io::Error::other)?;
        if let Some(cut) = position(&bytes, copied.as_bytes()) {
            let file = OpenOptions::new().write(true).open(&path)?;
            file.set_len(cut as u64)?;
            file.sync_all()?;
        }
    }
    fs::rename(tail, tail.with_extension(read::EXTENSION))?;
    File::open(dir)?.sync_all()
}

fn position(bytes: &[u8], line: &[u8]) -> Option<usize> {
    let mut offset = 0;
    for candidate in bytes.split_inclusive(|byte| *byte == b'\n') {
        if candidate == line {
            return Some(offset);
        }
        offset += candidate.len();
    }
    None
}
