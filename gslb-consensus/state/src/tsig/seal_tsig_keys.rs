//! Re-encrypts the secrets of all TSIG keys and other services when the cluster key is rotated.

use crate::command::change::{Change, Sender};
use crate::formats::optional;
use crate::{Generation, Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealTsigKeys {
    pub sealed: BTreeMap<DnsName, Vec<u8>>,
    pub reason: String,
    /// The new values of [`State::service_secrets`].
    #[serde(with = "optional")]
    pub services: BTreeMap<String, Vec<u8>>,
}

impl Change for SealTsigKeys {
    fn summary(&self, _: Generation) -> String {
        let services = if self.services.is_empty() { "" } else { " and other services" };
        format!("keys for DNS updates{services} re-encrypted for the new cluster key")
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if state.tsig_keys.keys().any(|name| !self.sealed.contains_key(name))
            || state.service_secrets().any(|(owner, _)| !self.services.contains_key(&owner))
        {
            refuse!(Conflict, "a key was added meanwhile: run the command again");
        }
        for (name, key) in Arc::make_mut(&mut state.tsig_keys) {
            if let Some(sealed) = self.sealed.get(name) {
                key.sealed.clone_from(sealed);
            }
        }
        state.update_service_secrets(|owner, sealed| {
            self.services.get(&owner).into_iter().for_each(|new| sealed.clone_from(new));
            true
        });
        Ok(None)
    }
}
