//! How often the key of a signed zone is replaced.

use crate::Reply;
use serde::{Deserialize, Serialize};

/// The shortest time between two keys: a day.
const EVERY_MS_MIN: u64 = 86_400_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyPlan {
    pub every_ms: u64,
    /// From when that counts: the plan was made, or the last rollover began. Ms of agreed time.
    pub from_ms: u64,
}

impl KeyPlan {
    pub fn due_ms(&self) -> u64 {
        self.from_ms.saturating_add(self.every_ms)
    }
}

/// Refuses to replace keys more often than caches can follow.
pub(in crate::dnssec) fn check_every(every_ms: Option<u64>) -> Result<(), Reply> {
    if every_ms.is_some_and(|every| every < EVERY_MS_MIN) {
        refuse!(Invalid, "a key stays for a day at least");
    }
    Ok(())
}
