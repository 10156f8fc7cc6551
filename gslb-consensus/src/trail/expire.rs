//! Deletes expired records from the start of the audit trail.
//!
//! Whole files are deleted oldest first, and then the oldest remaining file is replaced by its unexpired part. A crash
//! at any step leaves a chain without gaps.

use super::writer::Writer;
use super::{line, read};
use gslb_identity::write_atomic;
use gslb_state::AuditEntry;
use gslb_state::audit_retention::Cutoff;
use std::fs::{self, File};
use std::io;
use std::path::Path;

/// A file is rewritten only if at least 1 in `REWRITE_ONE_IN` of its records has expired. This limits write
/// amplification.
const REWRITE_ONE_IN: usize = 10;

/// The position of the record that will be the first in the audit trail after the deletion.
pub(super) struct Start {
    file: u64,
    /// The record's line number in its file. `None` if the file is not to be rewritten.
    line: Option<usize>,
}

/// Finds the record that will start the audit trail once the expired records are deleted. Returns `None` if there is
/// nothing to delete.
pub(super) fn find_start(dir: &Path, cutoff: &Cutoff) -> io::Result<Option<Start>> {
    let cutoff = &before_first_young_record(dir, *cutoff)?;
    // A record may start the trail only if its number is lower than that of every later record. After a restore, the
    // hash chain continues from an earlier record, and that earlier record must not be deleted.
    let mut lowest_later = u64::MAX;
    let mut is_start = |entry: &AuditEntry| {
        let precedes_later = entry.number < lowest_later;
        lowest_later = lowest_later.min(entry.number);
        precedes_later && cutoff.allows_start_at(entry)
    };
    let mut files = read::files(dir)?;
    while let Some((file, path)) = files.pop() {
        let Some(first) = read::first(&path)? else { continue };
        if !cutoff.allows_start_at(&first) {
            is_start(&first);
            continue;
        }
        let records = read::records(&path)?;
        let found =
            records.iter().rposition(|(_, record)| record.as_ref().is_ok_and(&mut is_start));
        let Some(expired) = found else { continue };
        let start = records.get(expired).filter(|_| expired * REWRITE_ONE_IN >= records.len());
        let line = start.map(|(line, _)| *line);
        return Ok((line.is_some() || !files.is_empty()).then_some(Start { file, line }));
    }
    Ok(None)
}

/// Limits the expiry by age to the records before the first one that is young. Dates can go backwards, so an old date
/// shows nothing about the records before it.
fn before_first_young_record(dir: &Path, cutoff: Cutoff) -> io::Result<Cutoff> {
    let is_young = |it: &AuditEntry| it.number > cutoff.through && it.at_ms >= cutoff.before_ms;
    for (_, path) in read::files(dir)?.iter().take_while(|_| cutoff.by_age_through > 0) {
        let mut records = read::records(path)?.into_iter().filter_map(|(_, it)| it.ok());
        if let Some(young) = records.find(is_young) {
            return Ok(Cutoff {
                by_age_through: cutoff.by_age_through.min(young.number - 1),
                ..cutoff
            });
        }
    }
    Ok(cutoff)
}

impl Writer {
    /// Deletes all records before `start`.
    pub(super) fn delete_before(&mut self, start: &Start) -> io::Result<()> {
        for (_, path) in read::files(self.dir())?.iter().take_while(|(file, _)| *file < start.file)
        {
            fs::remove_file(path)?;
        }
        File::open(self.dir())?.sync_all()?;
        let Some(first_line) = start.line else { return Ok(()) };
        let path = read::path(self.dir(), start.file);
        let mut remaining = Vec::new();
        // Copy the lines without parsing them, so that `verify` still detects altered records.
        for line in fs::read(&path)?.split_inclusive(|byte| *byte == b'\n').skip(first_line - 1) {
            remaining.extend_from_slice(line);
        }
        let remaining = [line::head_for(&remaining).into_bytes(), remaining].concat();
        write_atomic(&path, &remaining, 0o600)?;
        self.on_shrunk(start.file, remaining.len() as u64);
        Ok(())
    }
}
