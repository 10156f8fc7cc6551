//! KSK rollover, in stages that keep the zone valid for every cache (RFC 6781 4.1.2, RFC 7583).
//!
//! ```text
//!  StartRollover --> the new key is published beside the old one, which signs; both sign the keys
//!      | the old DNSKEY RRset has expired from caches: StepRollover
//!      v
//!  the new key signs, and the parent must replace the old DS record
//!      | the parent has it: ConfirmDs
//!      v
//!  the old key stays published until its DS record and signatures have expired from caches: StepRollover
//! ```
//!
//! Cached records from any two adjacent stages validate together. `AbandonRollover` can revert the rollover until the
//! parent has the new DS record.
//!
//! In an algorithm rollover, a key must sign all records for as long as its DNSKEY record may be cached (RFC 6781
//! 4.1.4). The new key therefore signs before it is published (`ChangeAlgorithm`), and the old key keeps signing for a
//! while after its DNSKEY record is removed.

use crate::dnssec::SignedZone;
use gslb_model::SigningAlgorithm;
use serde::{Deserialize, Serialize};
use std::mem::swap;

/// The second key of a zone during a KSK rollover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rollover {
    /// The public key, in the format of the DNSKEY record.
    pub public: Vec<u8>,
    /// The private key, encrypted with the cluster key.
    pub sealed: Vec<u8>,
    pub stage: Stage,
    pub since_ms: u64,
    /// Time at which the records of the previous stage will have expired from caches. Equal to `since_ms` while the
    /// rollover waits for the parent zone to change its DS record.
    pub until_ms: u64,
}

/// The role of the second key in the current stage of a rollover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// The new key, published so that it reaches caches.
    Next,
    /// The old key, whose DS record is still in the parent zone.
    Previous,
    /// The old key, still published because cached records may depend on it.
    Retired,
    /// A new key of another algorithm, which already signs records. It is published only after all answers without its
    /// signatures have expired from caches.
    Signing,
    /// A key of another algorithm that is no longer published. It signs until its DNSKEY record has expired from
    /// caches.
    Leaving,
}

impl Rollover {
    pub fn dnskey(&self) -> Vec<u8> {
        SigningAlgorithm::dnskey(&self.public)
    }

    /// Returns whether this key uses a different algorithm than the zone's active key.
    pub fn changes_algorithm(&self, signed: &SignedZone) -> bool {
        SigningAlgorithm::from_public_key(&self.public) != signed.algorithm
    }

    pub fn is_published(&self) -> bool {
        !matches!(self.stage, Stage::Signing | Stage::Leaving)
    }

    /// Swaps this key with the zone's active key.
    pub(super) fn swap_with(&mut self, signed: &mut SignedZone) {
        swap(&mut self.public, &mut signed.public);
        swap(&mut self.sealed, &mut signed.sealed);
        signed.algorithm = SigningAlgorithm::from_public_key(&signed.public);
    }

    pub(in crate::dnssec) fn begin(&mut self, stage: Stage, now_ms: u64, duration_ms: u64) {
        (self.stage, self.since_ms) = (stage, now_ms);
        self.until_ms = now_ms.saturating_add(duration_ms);
    }
}
