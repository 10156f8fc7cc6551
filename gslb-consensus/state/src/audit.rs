//! The audit trail: a hash chain of records with the author, content, time, origin and reason of each change.
//!
//! ```text
//!  record n-1 --hash--> record n: number, revision, time, actor, change, before, after | previous | hash
//! ```
//!
//! Each hash is SHA-256 over the previous hash and the canonical bytes of the record, so changing, inserting or
//! removing a record invalidates all later records. The state holds the newest records; `gslb_consensus::trail` keeps
//! them in files until they expire (see [`crate::audit_retention`]).

use super::State;
use super::caller::{Caller, Proof};
use super::revision::Revision;
use crate::formats::optional;
use crate::sso::SignIn;
use aws_lc_rs::digest::{Context, SHA256};
use gslb_model::AppId;
use gslb_model::limits::{AUDIT_MAX, AUDIT_TEXT_MAX};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;

/// Prefix of the hash input of a record. The number is the version of the canonical encoding.
const HASH_PREFIX: &[u8] = b"gslb audit 1";

/// SHA-256 hash that covers a record and all earlier records.
pub type AuditHash = [u8; 32];

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEntry {
    /// Position in the hash chain, starting at 1. 0 for records that predate the chain.
    pub number: u64,
    pub history: u32,
    pub index: u64,
    pub at_ms: u64,
    pub actor: String,
    /// The role that authorized the change. Empty if the cluster itself made the change.
    pub role: String,
    /// The caller's authentication method and source address.
    pub caller: Caller,
    pub change: String,
    pub reason: String,
    /// Description of the changed object before the change, truncated if it is long.
    pub before: String,
    pub after: String,
    /// Hash of the previous record. All zeros for the first record.
    pub previous: AuditHash,
    pub hash: AuditHash,
    /// The app to which the change was confined, if any.
    #[serde(with = "optional")]
    pub app: Option<AppId>,
}

/// The newest audit records and the head of the hash chain.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Audit {
    /// Total number of records in the chain.
    pub count: u64,
    pub head: AuditHash,
    /// The newest records, oldest first.
    pub entries: VecDeque<Arc<AuditEntry>>,
}

impl AuditEntry {
    pub fn computed_hash(&self) -> AuditHash {
        let body = (
            (self.number, self.history, self.index, self.at_ms),
            (&self.actor, &self.role, &self.caller),
            (&self.change, &self.reason, &self.before, &self.after),
        );
        let mut context = Context::new(&SHA256);
        context.update(HASH_PREFIX);
        context.update(&self.previous);
        context.update(&crate::formats::released::codec::append(&body, Vec::new()));
        if let Some(app) = &self.app {
            context.update(app.as_str().as_bytes());
        }
        let mut hash = [0; 32];
        hash.copy_from_slice(context.finish().as_ref());
        hash
    }

    pub fn revision(&self) -> Revision {
        Revision { history: self.history, index: self.index }
    }

    /// Returns a key that orders all records, even across cluster restores.
    pub fn sort_key(&self) -> (u32, u64, u64) {
        (self.history, self.index, self.number)
    }
}

impl Audit {
    /// Appends a record to the chain, evicting the oldest record if the state holds too many.
    pub fn add(&mut self, mut entry: AuditEntry) {
        let long = [&mut entry.before, &mut entry.after, &mut entry.reason, &mut entry.change];
        long.into_iter().for_each(|text| truncate_text(text, AUDIT_TEXT_MAX));
        truncate_text(&mut entry.actor, AUDIT_TEXT_MAX);
        // The role already shows the effect of the matched rules, so the files need not store them.
        if let Proof::Provider(sign_in) = &mut entry.caller.proof {
            *sign_in = SignIn::NONE;
        }
        self.count += 1;
        entry.number = self.count;
        entry.previous = self.head;
        entry.hash = entry.computed_hash();
        self.head = entry.hash;
        self.add_unchained(entry);
    }

    /// Appends a record without chaining it, as needed for log entries that predate the hash chain.
    pub(super) fn add_unchained(&mut self, entry: AuditEntry) {
        push_newest(&mut self.entries, Arc::new(entry), AUDIT_MAX);
    }

    /// Returns the record of the change at `revision`, if the state still holds it.
    pub fn at(&self, revision: Revision) -> Option<&AuditEntry> {
        let is_at = |entry: &&Arc<AuditEntry>| {
            (entry.history, entry.index) == (revision.history, revision.index)
        };
        self.entries.iter().rev().find(is_at).map(AsRef::as_ref)
    }

    /// Returns the chained records with a number greater than `number`.
    pub fn after(&self, number: u64) -> impl Iterator<Item = &Arc<AuditEntry>> {
        self.entries.iter().filter(move |entry| entry.number > number)
    }

    /// Recomputes every hash and link. The error holds the number of the first broken record and the reason.
    pub fn verify(&self) -> Result<(), (u64, String)> {
        let mut last: Option<(u64, AuditHash)> = None;
        for entry in self.entries.iter().filter(|entry| entry.number > 0) {
            entry.check_link(last)?;
            last = Some((entry.number, entry.hash));
        }
        match last {
            Some((number, hash)) if number != self.count || hash != self.head => {
                Err((number, "it is not the head of the chain that the state holds".to_owned()))
            }
            None if self.count > 0 => Err((self.count, "the state does not hold it".to_owned())),
            _ => Ok(()),
        }
    }
}

impl AuditEntry {
    /// Checks the record's own hash and its link to the previous record.
    pub fn check_link(&self, before: Option<(u64, AuditHash)>) -> Result<(), (u64, String)> {
        let broken = |reason: String| Err((self.number, reason));
        if self.hash != self.computed_hash() {
            return broken("its content does not fit its hash".to_owned());
        }
        match before {
            Some((number, _)) if self.number != number + 1 => {
                broken(format!("it stands behind record {number}: what was between is missing"))
            }
            Some((number, hash)) if self.previous != hash => {
                broken(format!("it does not follow from record {number}"))
            }
            None if self.number == 1 && self.previous != AuditHash::default() => {
                broken("it is the first, but names one before".to_owned())
            }
            _ => Ok(()),
        }
    }
}

impl State {
    /// Adds an action of the cluster itself to the audit trail, with the current revision and time.
    pub(super) fn audit_action(&mut self, action: AuditEntry) {
        let (history, index, at_ms) = (self.history, self.index, self.record_ms(self.time_ms));
        Arc::make_mut(&mut self.audit).add(AuditEntry { history, index, at_ms, ..action });
    }
}

/// Builds the audit record for an action of the cluster itself, such as an expiry.
pub(super) fn cluster_action(change: String, before: String) -> AuditEntry {
    AuditEntry {
        actor: "cluster".to_owned(),
        caller: Caller { proof: Proof::Node, ..Caller::default() },
        change,
        before,
        after: "none".to_owned(),
        ..AuditEntry::default()
    }
}

/// Appends an item, then drops the oldest items until at most `max_len` remain.
pub(super) fn push_newest<T>(items: &mut VecDeque<T>, newest: T, max_len: usize) {
    items.push_back(newest);
    while items.len() > max_len {
        items.pop_front();
    }
}

/// Truncates `text` to `max` bytes at a character boundary and marks the truncation with "...".
pub(super) fn truncate_text(text: &mut String, max: usize) {
    if text.len() > max {
        let mut end = max.saturating_sub(3);
        while !text.is_char_boundary(end) {
            end -= 1;
        }
        text.truncate(end);
        text.push_str("...");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn audit(records: u64) -> Audit {
        let mut audit = Audit::default();
        for index in 1..=records {
            let (actor, change) = ("ann".to_owned(), format!("change {index}"));
            audit.add(AuditEntry { index, actor, change, ..AuditEntry::default() });
        }
        audit
    }

    #[test]
    fn record_hash_matches_golden() {
        let audit = audit(1);
        let hex: String = audit.head.iter().map(|b| format!("{b:02x}")).collect();
        assert_eq!(hex, GOLDEN);
    }

    /// The hash of the first record of [`audit`]. If it changes, existing audit trails no longer verify.
    const GOLDEN: &str = "5fdf131c8aa92d62c37332a29b1a2f50852c1431db0ec513c84c5844e29ceede";

    #[test]
    fn chain_continues_when_old_records_are_evicted() {
        let audit = audit(AUDIT_MAX as u64 + 3);
        assert_eq!(audit.entries.len(), AUDIT_MAX);
        assert_eq!(audit.entries.front().unwrap().number, 4);
        assert_eq!((audit.count, audit.verify()), (AUDIT_MAX as u64 + 3, Ok(())));
        assert_eq!(audit.after(AUDIT_MAX as u64).count(), 3);
    }

    #[test]
    fn modified_record_is_detected() {
        let changes: [fn(&mut AuditEntry); 8] = [
            |e| e.actor.push('x'),
            |e| e.reason.push('x'),
            |e| e.before.push('x'),
            |e| e.at_ms += 1,
            |e| e.caller.from.push('x'),
            |e| e.number += 1,
            |e| e.previous[0] ^= 1,
            |e| e.hash[0] ^= 1,
        ];
        for (which, change) in changes.into_iter().enumerate() {
            let mut audit = audit(5);
            let mut entry = AuditEntry::clone(&audit.entries[2]);
            change(&mut entry);
            audit.entries[2] = Arc::new(entry);
            let (number, _) = audit.verify().unwrap_err();
            assert!((3..=4).contains(&number), "change {which}: {number}");
        }
    }

    #[test]
    fn removed_or_rehashed_record_is_detected() {
        let mut shorter = audit(5);
        shorter.entries.remove(2);
        assert_eq!(shorter.verify().unwrap_err().0, 4);
        let mut shorter = audit(5);
        shorter.entries.pop_back();
        assert_eq!(shorter.verify().unwrap_err().0, 4);
        // A modified record with a recomputed hash is detected through the link of the next record.
        let mut forged = audit(5);
        let mut entry = AuditEntry::clone(&forged.entries[2]);
        entry.actor = "bob".to_owned();
        entry.hash = entry.computed_hash();
        forged.entries[2] = Arc::new(entry);
        assert_eq!(forged.verify().unwrap_err(), (4, "it does not follow from record 3".into()));
    }

    #[test]
    fn long_texts_are_cut_between_characters() {
        let mut audit = Audit::default();
        let before = "ä".repeat(AUDIT_TEXT_MAX);
        audit.add(AuditEntry { before, ..AuditEntry::default() });
        let truncated = &audit.entries[0].before;
        assert!(
            truncated.len() <= AUDIT_TEXT_MAX && truncated.ends_with("..."),
            "{}",
            truncated.len()
        );
    }
}
