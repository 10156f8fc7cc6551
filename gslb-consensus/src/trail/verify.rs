//! Verifies the audit trail's hash chain in the state and in the files, and compares the two.

use super::gap::MAX_GAP_RECORDS;
use super::read;
use super::writer::End;
use gslb_model::digest::hex;
use gslb_state::audit_retention::Cutoff;
use gslb_state::trail::{Broken, TrailVerification};
use gslb_state::{Audit, AuditEntry, AuditHash};
use std::io;
use std::path::Path;

/// Verifies the audit records in the files and in the state. The files must contain every record of the state up to
/// `written`.
pub(super) fn verify(
    dir: &Path,
    audit: &Audit,
    cutoff: &Cutoff,
    written: End,
) -> io::Result<TrailVerification> {
    let mut verdict = TrailVerification { head: hex(&audit.head), ..TrailVerification::default() };
    let mut chain = Chain::default();
    for (_, path) in read::files(dir)? {
        verdict.files += 1;
        for (line, record) in read::records(&path)? {
            let location = || format!("{}, line {line}", path.display());
            match record {
                Err(reason) => record_error(&mut verdict, 0, location(), reason),
                Ok(entry) => {
                    if verdict.records == 0 && cutoff.allows_start_at(&entry) {
                        verdict.expired = entry.number.saturating_sub(1);
                    }
                    verdict.records += 1;
                    if let Err((number, reason)) = chain.add(&entry) {
                        record_error(&mut verdict, number, location(), reason);
                    }
                }
            }
        }
    }
    verdict.first = chain.first;
    verdict.last = chain.last.map_or(0, |(number, _)| number);
    if let Err((number, reason)) = audit.verify() {
        record_error(&mut verdict, number, "the state".to_owned(), reason);
    }
    for entry in audit.after(0) {
        verdict.in_state += 1;
        if !written.holds(entry) {
            continue;
        }
        let reason = match chain.hash_of(entry.number) {
            Some(hash) if *hash == entry.hash => continue,
            Some(_) => "the files and the state have different records",
            None => "it is in the state, but not in the files",
        };
        record_error(&mut verdict, entry.number, "the state".to_owned(), reason.to_owned());
    }
    Ok(verdict)
}

/// Records an error in the result, unless an earlier error is already recorded.
fn record_error(verdict: &mut TrailVerification, number: u64, location: String, reason: String) {
    verdict.broken.get_or_insert(Broken { number, place: location, why: reason });
}

#[derive(Default)]
struct Chain {
    first: u64,
    /// The hashes of all records from `first` onwards. They are needed because a restored cluster continues from an
    /// earlier record.
    hashes: Vec<AuditHash>,
    last: Option<(u64, AuditHash)>,
    history: u32,
}

impl Chain {
    fn add(&mut self, entry: &AuditEntry) -> Result<(), (u64, String)> {
        let before = match self.last {
            // This is the first record after a restore. It links to the earlier record that the cluster was rolled back
            // to.
            Some(_) if entry.history > self.history && entry.number > self.first => {
                let number = entry.number - 1;
                self.hash_of(number).map(|hash| (number, *hash)).or(self.last)
            }
            last => last,
        };
        let checked = entry.check_link(before);
        if self.hashes.is_empty() {
            self.first = entry.number;
        }
        // Continue the chain after a broken record too, so that only the broken record itself is reported.
        let index = usize::try_from(entry.number.saturating_sub(self.first)).unwrap_or(usize::MAX);
        self.hashes.truncate(index);
        // Fill the positions of missing records with a zero hash, which matches no real record.
        if (index.saturating_sub(self.hashes.len()) as u64) < MAX_GAP_RECORDS {
            self.hashes.resize(index, AuditHash::default());
        }
        self.hashes.push(entry.hash);
        self.last = Some((entry.number, entry.hash));
        self.history = entry.history;
        checked
    }

    fn hash_of(&self, number: u64) -> Option<&AuditHash> {
        let index = usize::try_from(number.checked_sub(self.first)?).ok()?;
        self.hashes.get(index)
    }
}
