//! Verifies the audit trail's hash chain in the state and in the files, and compares the two.

use super::gap::LACK_MAX;
use super::read;
use gslb_model::digest::hex;
use gslb_state::audit_retention::Cutoff;
use gslb_state::trail::{Broken, Verdict};
use gslb_state::{Audit, AuditEntry, AuditHash};
use std::io;
use std::path::Path;

/// Verifies the audit records in the files and in the state. The files must contain every record that the state holds.
pub(super) fn verify(dir: &Path, audit: &Audit, cutoff: &Cutoff) -> io::Result<Verdict> {
    let mut verdict = Verdict { head: hex(&audit.head), ..Verdict::default() };
    let mut chain = Chain::default();
    for (_, path) in read::files(dir)? {
        verdict.files += 1;
        for (line, record) in read::records(&path)? {
            let place = || format!("{}, line {line}", path.display());
            match record {
                Err(why) => note(&mut verdict, 0, place(), why),
                Ok(entry) => {
                    if verdict.records == 0 && cutoff.allows_start_at(&entry) {
                        verdict.expired = entry.number.saturating_sub(1);
                    }
                    verdict.records += 1;
                    if let Err((number, why)) = chain.add(&entry) {
                        note(&mut verdict, number, place(), why);
                    }
                }
            }
        }
    }
    verdict.first = chain.first;
    verdict.last = chain.last.map_or(0, |(number, _)| number);
    if let Err((number, why)) = audit.verify() {
        note(&mut verdict, number, "the state".to_owned(), why);
    }
    for entry in audit.after(0) {
        verdict.in_state += 1;
        let why = match chain.hash_of(entry.number) {
            Some(hash) if *hash == entry.hash => continue,
            Some(_) => "the files and the state have different records",
            None => "it is in the state, but not in the files",
        };
        note(&mut verdict, entry.number, "the state".to_owned(), why.to_owned());
    }
    Ok(verdict)
}

/// Records an error in the result, unless an earlier error is already recorded.
fn note(verdict: &mut Verdict, number: u64, place: String, why: String) {
    verdict.broken.get_or_insert(Broken { number, place, why });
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
            // A restore has rolled the cluster back to a record that is in the chain.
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
        let at = usize::try_from(entry.number.saturating_sub(self.first)).unwrap_or(usize::MAX);
        self.hashes.truncate(at);
        // Fill the positions of missing records with a zero hash, which matches no real record.
        if (at.saturating_sub(self.hashes.len()) as u64) < LACK_MAX {
            self.hashes.resize(at, AuditHash::default());
        }
        self.hashes.push(entry.hash);
        self.last = Some((entry.number, entry.hash));
        self.history = entry.history;
        checked
    }

    fn hash_of(&self, number: u64) -> Option<&AuditHash> {
        let at = usize::try_from(number.checked_sub(self.first)?).ok()?;
        self.hashes.get(at)
    }
}
