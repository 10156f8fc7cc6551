//! The hash over the applied log entries, by which members check that they have applied the same log.

use crate::{OldFeature, State};
use gslb_model::digest::sha256;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogHash {
    /// Log index of the first entry in the chain.
    since: u64,
    digest: [u8; 32],
}

impl LogHash {
    /// Returns whether two hashes at one revision are equal, or `None` if their chains start at different entries.
    pub fn matches(self, other: Self) -> Option<bool> {
        (self.since == other.since).then_some(self.digest == other.digest)
    }
}

impl State {
    /// Adds the log entry that was just applied to the hash.
    pub fn chain_entry(&mut self, entry: &[u8]) {
        if self.has(OldFeature::LogHashes) {
            let LogHash { since, digest } =
                self.log_hash.unwrap_or(LogHash { since: self.index, digest: [0; 32] });
            let link = [&digest[..], &self.index.to_le_bytes(), &sha256(entry)].concat();
            self.log_hash = Some(LogHash { since, digest: sha256(&link) });
        }
    }
}
