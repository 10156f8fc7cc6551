//! A separate zone-signing key, which is replaced without the parent (RFC 6781 4.1.1.1).
//!
//! ```text
//!  SetZoneSigning: the next key is published --caches know it--> it signs, the one before stays published
//!                                                                  '--caches need that no more--> it is gone
//!  without a next key: the key of the zone signs again, and the one before goes in the same way
//! ```
//!
//! `StepZoneSigning` takes each step that is due.

use gslb_model::SigningAlgorithm;
use serde::{Deserialize, Serialize};

/// A key that signs the records of a zone, but not its keys. It is of the algorithm of the zone's key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordKey {
    /// The public key, as the DNSKEY record has it.
    pub public: Vec<u8>,
    /// The private key, sealed under the cluster key.
    pub sealed: Vec<u8>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneSigning {
    /// The one that signs; none: the key of the zone does.
    pub current: Option<RecordKey>,
    /// The next one, which caches get to know.
    pub next: Option<RecordKey>,
    /// The one before, which caches may still need.
    pub previous: Option<RecordKey>,
    /// Since when it is so, ms of agreed time.
    pub since_ms: u64,
    /// When the next step is due, or the last one was.
    pub until_ms: u64,
    /// How often the cluster makes a new key, ms; none: never.
    pub every_ms: Option<u64>,
}

impl RecordKey {
    /// The RDATA of its DNSKEY record: without the flag of a secure entry point (RFC 4034 2.1.1).
    pub fn dnskey(&self) -> Vec<u8> {
        let mut rdata = SigningAlgorithm::dnskey(&self.public);
        if let Some(flags) = rdata.get_mut(1) {
            *flags &= !1;
        }
        rdata
    }
}

impl ZoneSigning {
    /// Whether one key takes the place of another just now.
    pub fn is_changing(&self) -> bool {
        self.next.is_some() || self.previous.is_some()
    }

    pub(in crate::dnssec) fn keys(&self) -> impl Iterator<Item = &RecordKey> {
        [&self.current, &self.next, &self.previous].into_iter().flatten()
    }

    pub(in crate::dnssec) fn keys_mut(&mut self) -> impl Iterator<Item = &mut RecordKey> {
        [&mut self.current, &mut self.next, &mut self.previous].into_iter().flatten()
    }

    /// The key that is published beside the one that signs.
    pub fn published(&self) -> Option<&RecordKey> {
        self.next.as_ref().or(self.previous.as_ref())
    }

    /// When a new key is due by the plan.
    pub fn due_ms(&self) -> Option<u64> {
        self.every_ms.map(|every| self.until_ms.saturating_add(every))
    }

    pub fn is_due(&self, now_ms: u64) -> bool {
        !self.is_changing() && self.due_ms().is_some_and(|due| due <= now_ms)
    }
}
