//! Replaces the key of a zone while it stays valid for every cache (RFC 6781 4.1.2, RFC 7583).
//!
//! ```text
//!  StartRollover --> the new key is published beside the old one, which signs; both sign the keys
//!      | caches have forgotten the keys without it: StepRollover
//!      v
//!  the new key signs, and the parent is to have its DS record instead of the old one
//!      | the parent has it: ConfirmDs
//!      v
//!  the old key stays published until caches have forgotten the old DS record and what it signed: StepRollover
//! ```
//!
//! Caches can combine what they got in any of two neighbouring stages. `AbandonRollover` goes back until the parent has
//! the new DS record.
//!
//! A key of another algorithm has to sign all for as long as a cache knows it (RFC 6781 4.1.4). So it signs before it is
//! published (`ChangeAlgorithm`), and the old one signs for a while after its DNSKEY record is gone.

use crate::dnssec::SignedZone;
use gslb_model::SigningAlgorithm;
use serde::{Deserialize, Serialize};
use std::mem::swap;

/// The second key of a zone whose key is being replaced.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rollover {
    /// The public key, as the DNSKEY record has it.
    pub public: Vec<u8>,
    /// The private key, sealed under the cluster key.
    pub sealed: Vec<u8>,
    pub stage: Stage,
    pub since_ms: u64,
    /// When caches have forgotten what was before; while the parent is waited for: the same as `since_ms`.
    pub until_ms: u64,
}

/// What the second key of a zone is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// The next one, which caches get to know.
    Next,
    /// The one before, whose DS record the parent has.
    Previous,
    /// The one before, which caches may still need.
    Retired,
    /// The next one, of another algorithm: caches forget what it has not signed; then it is published.
    Signing,
    /// One of another algorithm that is published no more: it signs until caches have forgotten it.
    Leaving,
}

impl Rollover {
    pub fn dnskey(&self) -> Vec<u8> {
        SigningAlgorithm::dnskey(&self.public)
    }

    /// Whether it is of another algorithm than the key of the zone.
    pub fn changes_algorithm(&self, signed: &SignedZone) -> bool {
        SigningAlgorithm::of_key(&self.public) != signed.algorithm
    }

    pub fn is_published(&self) -> bool {
        !matches!(self.stage, Stage::Signing | Stage::Leaving)
    }

    /// Has the two keys change places.
    pub(super) fn swap_with(&mut self, signed: &mut SignedZone) {
        swap(&mut self.public, &mut signed.public);
        swap(&mut self.sealed, &mut signed.sealed);
        signed.algorithm = SigningAlgorithm::of_key(&signed.public);
    }

    pub(in crate::dnssec) fn begin(&mut self, stage: Stage, now_ms: u64, lasts_ms: u64) {
        (self.stage, self.since_ms) = (stage, now_ms);
        self.until_ms = now_ms.saturating_add(lasts_ms);
    }
}
