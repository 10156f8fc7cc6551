//! The optional separate ZSK, which is rolled over without involving the parent zone (RFC 6781 4.1.1.1).
//!
//! ```text
//!  SetZoneSigning: the next ZSK is published --caches have it--> the new ZSK signs, the old ZSK stays published
//!                                                                  '--old signatures leave caches--> old ZSK removed
//!  without a next ZSK: the KSK signs the zone again, and the old ZSK is removed in the same way
//! ```
//!
//! `StepZoneSigning` advances the rollover whenever a step is due.

use gslb_model::SigningAlgorithm;
use serde::{Deserialize, Serialize};

/// A ZSK, which signs all records of a zone except its keys. It uses the same algorithm as the KSK.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Zsk {
    /// The public key, in the format of the DNSKEY record.
    pub public: Vec<u8>,
    /// The private key, encrypted with the cluster key.
    pub sealed: Vec<u8>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneSigning {
    /// The active ZSK. `None` if the KSK signs all records.
    pub current: Option<Zsk>,
    /// The next ZSK, published in advance so that it reaches caches.
    pub next: Option<Zsk>,
    /// The previous ZSK, still published because its signatures may be cached.
    pub previous: Option<Zsk>,
    /// Start of the current stage, in ms of cluster time.
    pub since_ms: u64,
    /// Time at which the next step is due, or at which the last step was due, in ms of cluster time.
    pub until_ms: u64,
    /// Interval of automatic ZSK rollovers, in ms. `None` disables them.
    pub every_ms: Option<u64>,
}

impl Zsk {
    /// Returns the RDATA of the DNSKEY record, without the SEP flag (RFC 4034 2.1.1).
    pub fn dnskey(&self) -> Vec<u8> {
        let mut rdata = SigningAlgorithm::dnskey(&self.public);
        if let Some(flags) = rdata.get_mut(1) {
            *flags &= !1;
        }
        rdata
    }
}

impl ZoneSigning {
    /// Returns whether a ZSK rollover is in progress.
    pub fn is_changing(&self) -> bool {
        self.next.is_some() || self.previous.is_some()
    }

    pub(in crate::dnssec) fn keys(&self) -> impl Iterator<Item = &Zsk> {
        [&self.current, &self.next, &self.previous].into_iter().flatten()
    }

    pub(in crate::dnssec) fn keys_mut(&mut self) -> impl Iterator<Item = &mut Zsk> {
        [&mut self.current, &mut self.next, &mut self.previous].into_iter().flatten()
    }

    /// Returns the ZSK that is published in addition to the active key, if any.
    pub fn published(&self) -> Option<&Zsk> {
        self.next.as_ref().or(self.previous.as_ref())
    }

    /// Returns when the next automatic ZSK rollover is due.
    pub fn due_ms(&self) -> Option<u64> {
        self.every_ms.map(|every| self.until_ms.saturating_add(every))
    }

    pub fn is_due(&self, now_ms: u64) -> bool {
        !self.is_changing() && self.due_ms().is_some_and(|due| due <= now_ms)
    }
}
