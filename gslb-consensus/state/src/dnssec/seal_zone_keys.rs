//! Re-encrypts the private keys of all signed zones.

use super::sign_zone::check_key;
use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Replaces the encrypted private keys of all signed zones when the cluster key is rotated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealZoneKeys {
    /// The re-encrypted private keys, indexed by public key.
    pub sealed: BTreeMap<Vec<u8>, Vec<u8>>,
    pub reason: String,
}

impl Change for SealZoneKeys {
    fn summary(&self, _: Generation) -> String {
        "private keys of signed zones re-encrypted for the new cluster key".to_owned()
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        for (public, sealed) in &self.sealed {
            check_key(public, sealed)?;
        }
        if state.zone_secrets().iter().any(|(public, _)| !self.sealed.contains_key(*public)) {
            refuse!(Conflict, "a zone got a new key meanwhile: run the command again");
        }
        state.seal_zone_secrets(|public, _| self.sealed.get(public).cloned());
        Ok(None)
    }
}
