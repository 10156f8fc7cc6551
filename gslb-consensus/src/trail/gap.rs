//! Finds gaps in the audit trail's hash chain, and verifies the records from another node that fill them.
//!
//! ```text
//!  files:  ... n-1  n  |  gap  |  m  m+1 ...  head of the committed state
//!                      |<------|   m holds the hash of the record before it, and so on backwards
//!                  the gap is closed when the lowest fetched record links to n
//! ```
//!
//! A gap is filled from newest to oldest. Each record contains the hash of its predecessor, and the newest hash is in
//! the committed state. The hash of a missing record is therefore known before the record arrives, so no node can
//! insert a forged record.

use super::{line, read};
use gslb_state::audit_retention::Cutoff;
use gslb_state::{AuditEntry, AuditHash};
use std::fmt;
use std::io;
use std::ops::RangeInclusive;
use std::path::Path;

/// Maximum plausible number of records in a gap. A larger jump indicates a forged record number.
pub(super) const MAX_GAP_RECORDS: u64 = 10_000_000;

pub(super) const PAGE_RECORDS: usize = 500;

/// Approximate maximum size in bytes of a page, which is a batch of records sent to another node. A page always has at
/// least one record.
pub(super) const PAGE_BYTES: usize = 512 << 10;

/// A range of audit records that is missing from the local files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    pub first: u64,
    pub last: u64,
    pub hash: AuditHash,
    /// Hash of the record before the gap. All zeros if the gap is at the start of the chain.
    pub(super) before: AuditHash,
    /// The file number and line number of the first record after the gap.
    pub(super) file: u64,
    pub(super) line: usize,
    /// The retention cutoff. Expired records are not fetched.
    cutoff: Cutoff,
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "records {} to {}", self.first, self.last)
    }
}

#[derive(Debug, thiserror::Error)]
pub enum FillError {
    #[error("the records do not belong to the chain: {0}")]
    Forged(String),
    #[error(transparent)]
    File(#[from] io::Error),
}

/// Finds the gaps and returns them newest first, so that recent records are fetched first.
pub(super) fn find(dir: &Path, cutoff: Cutoff) -> io::Result<Vec<Gap>> {
    let mut found = Vec::new();
    let mut last: Option<(u64, AuditHash, u32)> = None;
    for (file, path) in read::files(dir)? {
        for (line, record) in read::records(&path)? {
            let Ok(entry) = record else { continue };
            // After a restore, the chain continues from an earlier record. That is not a gap.
            let (number, before, history) = last.unwrap_or((0, AuditHash::default(), 0));
            let missing = entry.number.saturating_sub(number + 1);
            // Accept a gap of any size if a retention limit is set, because any number of earlier records may have
            // expired.
            let is_plausible = missing < MAX_GAP_RECORDS || cutoff.is_set();
            let is_gap = missing > 0 && is_plausible && entry.history >= history;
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
    /// Parses a page of records from another node, and verifies every record against the hash chain. The page must end
    /// with the gap's last record.
    pub(super) fn check(&self, page: &[u8]) -> Result<Vec<AuditEntry>, FillError> {
        let forged = |reason: String| Err(FillError::Forged(reason));
        let read = read::lines(page).into_iter().map(|(line, record)| {
            record.map_err(|reason| FillError::Forged(format!("line {line}: {reason}")))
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

    /// Returns the remaining gap after `entries` have been written to file number `file`, or `None` if nothing is left
    /// to fetch.
    pub(super) fn without(&self, entries: &[AuditEntry], file: u64) -> Option<Self> {
        let lowest = entries.first()?;
        let last = lowest.number.checked_sub(1)?;
        // The first record is on line 2, after the header line.
        let rest = Self { last, hash: lowest.previous, file, line: 2, ..self.clone() };
        (last >= self.first && !self.cutoff.allows_start_at(lowest)).then_some(rest)
    }
}

/// Returns a page: the newest records of the range `numbers`, encoded as in an audit file. The last record of the range
/// must have the hash `hash`. The page is empty if this node lacks that record.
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
        // Follow the hash links backwards, which skips records that a restore has abandoned.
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
        // A page never spans files. The next page continues where this page ends.
        if !newest_first.is_empty() {
            break;
        }
    }
    if newest_first.is_empty() {
        return Ok(Vec::new());
    }
    newest_first.reverse();
    let lines = newest_first.concat();
    Ok((line::head_for(lines.as_bytes()) + &lines).into_bytes())
}
