//! Parts of the chain that the files lack, and the records of another node that fill them.
//!
//! ```text
//!  files:  ... n-1  n  |  gap  |  m  m+1 ...  head of the agreed state
//!                      |<------|   the record before m has the hash that m names, and so on down
//!                  n must be what the lowest names: then the gap is closed
//! ```
//!
//! A gap is filled from above: each record is known by its hash before it arrives, by a chain that ends
//! in the agreed state, so that nobody can put in one that was not there.

use super::{line, read};
use gslb_state::audit_retention::Cutoff;
use gslb_state::{AuditEntry, AuditHash};
use std::fmt;
use std::io;
use std::ops::RangeInclusive;
use std::path::Path;

/// Most records that may be missing between two and still be counted: more means a forged number.
pub(super) const LACK_MAX: u64 = 10_000_000;

pub(super) const PAGE_RECORDS: usize = 500;

/// About how many bytes of one page at most; a page has one record at least.
pub(super) const PAGE_BYTES: usize = 512 << 10;

/// A part of the chain that the files lack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    pub first: u64,
    pub last: u64,
    pub hash: AuditHash,
    /// The hash of the record before the first; zeros: the chain begins with it.
    pub(super) before: AuditHash,
    /// The file that goes on behind the gap, and the line where.
    pub(super) file: u64,
    pub(super) line: usize,
    /// Expired records are not fetched.
    cutoff: Cutoff,
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "records {} to {}", self.first, self.last)
    }
}

#[derive(Debug)]
pub enum FillError {
    Forged(String),
    File(io::Error),
}

impl fmt::Display for FillError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Forged(why) => write!(f, "the records do not belong to the chain: {why}"),
            Self::File(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for FillError {}

impl From<io::Error> for FillError {
    fn from(error: io::Error) -> Self {
        Self::File(error)
    }
}

/// Finds the gaps, newest first: what was written last is asked for first.
pub(super) fn find(dir: &Path, cutoff: Cutoff) -> io::Result<Vec<Gap>> {
    let mut found = Vec::new();
    let mut last: Option<(u64, AuditHash, u32)> = None;
    for (file, path) in read::files(dir)? {
        for (line, record) in read::records(&path)? {
            let Ok(entry) = record else { continue };
            // What stands behind a restore goes on from an earlier record; that is no gap.
            let (number, before, history) = last.unwrap_or((0, AuditHash::default(), 0));
            let lacks = entry.number.saturating_sub(number + 1);
            // With a retention, any number of the earlier records may have expired.
            let is_plausible = lacks < LACK_MAX || cutoff.is_set();
            let is_gap = lacks > 0 && is_plausible && entry.history >= history;
            if (is_gap || !found.is_empty()) && cutoff.allows_start_at(&entry) {
                found.clear();
            } else if is_gap && entry.hash == entry.computed_hash() {
                let (first, last, hash) = (number + 1, entry.number - 1, entry.previous);
                found.push(Gap { first, last, hash, before, file, line, cutoff });
            }
            last = Some((entry.number, entry.hash, entry.history));
        }
    }
    found.reverse();
    Ok(found)
}

impl Gap {
    /// Reads a page that leads up to the gap's last record, and checks every record of it.
    pub(super) fn check(&self, page: &[u8]) -> Result<Vec<AuditEntry>, FillError> {
        let forged = |why: String| Err(FillError::Forged(why));
        let read = read::lines(page).into_iter().map(|(line, record)| {
            record.map_err(|why| FillError::Forged(format!("line {line}: {why}")))
        });
        let entries = read.collect::<Result<Vec<AuditEntry>, _>>()?;
        let (mut number, mut hash) = (self.last, self.hash);
        for entry in entries.iter().rev() {
            if number < self.first {
                return forged(format!("record {number} is not missing"));
            }
            if entry.number != number || entry.hash != hash || entry.computed_hash() != hash {
                return forged(format!("record {number} is different there"));
            }
            (number, hash) = (number - 1, entry.previous);
        }
        if entries.is_empty() {
            return forged("there are none".to_owned());
        }
        if number + 1 == self.first && hash != self.before {
            return forged(format!("record {} does not continue the local records", self.first));
        }
        Ok(entries)
    }

    /// What is left of the gap once these records stand in a file of this number.
    pub(super) fn without(&self, entries: &[AuditEntry], file: u64) -> Option<Self> {
        let lowest = entries.first()?;
        let last = lowest.number.checked_sub(1)?;
        // Behind the head line.
        let rest = Self { last, hash: lowest.previous, file, line: 2, ..self.clone() };
        (last >= self.first && !self.cutoff.allows_start_at(lowest)).then_some(rest)
    }
}

/// The records from one to another of this hash, as lines of a file: as many of the last ones as a
/// page takes; empty: it is not here.
pub(super) fn page(
    dir: &Path,
    numbers: &RangeInclusive<u64>,
    hash: AuditHash,
) -> io::Result<Vec<u8>> {
    let mut newest_first: Vec<String> = Vec::new();
    let (mut number, mut hash, mut bytes) = (*numbers.end(), hash, 0);
    'files: for (_, path) in read::files(dir)?.into_iter().rev() {
        if read::first(&path)?.is_none_or(|first| first.number > number) {
            continue;
        }
        // From one record to the one that it names: what a restore gave up is passed over.
        for (_, record) in read::records(&path)?.into_iter().rev() {
            let Ok(entry) = record else { continue };
            if entry.number != number || entry.hash != hash {
                continue;
            }
            let text = line::write(&entry).map_err(io::Error::other)?;
            bytes += text.len();
            if bytes > PAGE_BYTES && !newest_first.is_empty() {
                break 'files;
            }
            newest_first.push(text);
            (number, hash) = (number.saturating_sub(1), entry.previous);
            if newest_first.len() == PAGE_RECORDS || number < *numbers.start() {
                break 'files;
            }
        }
        // A page is read from one file: the next begins where it ends.
        if !newest_first.is_empty() {
            break;
        }
    }
    if newest_first.is_empty() {
        return Ok(Vec::new());
    }
    newest_first.push(line::head());
    newest_first.reverse();
    Ok(newest_first.concat().into_bytes())
}
