//! Reads the audit trail's files.

use super::line;
use gslb_state::AuditEntry;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};

pub(super) const EXTENSION: &str = "jsonl";

/// Returns the audit files in a directory with their numbers, oldest first.
pub(super) fn files(dir: &Path) -> io::Result<Vec<(u64, PathBuf)>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        let stem = path.file_stem().and_then(|stem| stem.to_str());
        if path.extension().is_some_and(|extension| extension == EXTENSION)
            && let Some(number) = stem.and_then(|stem| stem.parse().ok())
        {
            found.push((number, path));
        }
    }
    found.sort();
    Ok(found)
}

pub(super) fn path(dir: &Path, number: u64) -> PathBuf {
    dir.join(format!("{number:08}.{EXTENSION}"))
}

/// A line number, with the record on that line or a parse error.
pub(super) type NumberedRecord = (usize, Result<AuditEntry, String>);

/// Parses every complete line of a file after the header. An unterminated last line is ignored, because it is still
/// being written.
pub(super) fn records(path: &Path) -> io::Result<Vec<NumberedRecord>> {
    Ok(lines(&fs::read(path)?))
}

/// Returns the first record of a file, or `None` if that record is missing or unreadable.
pub(super) fn first(path: &Path) -> io::Result<Option<AuditEntry>> {
    let mut lines = BufReader::new(File::open(path)?).lines().skip(1);
    Ok(lines.next().transpose()?.and_then(|text| line::read(&text).ok()))
}

/// Like [`records`], but parses the bytes of a file.
pub(super) fn lines(bytes: &[u8]) -> Vec<NumberedRecord> {
    // Invalid UTF-8 only makes the affected line fail to parse.
    let text = String::from_utf8_lossy(bytes);
    let Some(whole) = text.rfind('\n').and_then(|end| text.get(..end)) else {
        return Vec::new();
    };
    let mut lines = (1..).zip(whole.split('\n'));
    let mut found = Vec::new();
    if let Some((number, head)) = lines.next()
        && let Err(reason) = line::check_head(head)
    {
        found.push((number, Err(reason)));
    }
    found.extend(lines.map(|(number, text)| (number, line::read(text))));
    found
}

/// Returns up to `limit` of the newest records created at or after `since_ms`, oldest first.
pub(super) fn newest(dir: &Path, since_ms: u64, limit: usize) -> io::Result<Vec<AuditEntry>> {
    let mut found: Vec<AuditEntry> = Vec::new();
    for (_, path) in files(dir)?.into_iter().rev() {
        // Skip corrupt records. Reporting them is the job of `verify`.
        let all = Vec::from_iter(records(&path)?.into_iter().filter_map(|(_, record)| record.ok()));
        // Dates can go backwards, so only a whole file of older records ends the search.
        let is_older = all.iter().map(|it| it.at_ms).max().is_some_and(|ms| ms < since_ms);
        let recent = all.into_iter().rev().filter(|it| it.at_ms >= since_ms);
        found.extend(recent.take(limit - found.len()));
        if is_older || found.len() == limit {
            break;
        }
    }
    found.reverse();
    Ok(found)
}

/// Returns the records with these numbers, oldest first. Holds only one file in memory at a time.
pub(super) fn numbered(dir: &Path, numbers: &[u64]) -> io::Result<Vec<AuditEntry>> {
    let mut found = Vec::new();
    for (_, path) in files(dir)? {
        let entries = records(&path)?.into_iter().filter_map(|(_, record)| record.ok());
        found.extend(entries.filter(|entry| numbers.contains(&entry.number)));
    }
    Ok(found)
}
