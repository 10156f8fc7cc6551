//! Re-encrypts the secrets of all TSIG keys and webhooks when the cluster key is rotated.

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
    #[serde(with = "optional")]
    pub webhooks: BTreeMap<String, Vec<u8>>,
}

impl Change for SealTsigKeys {
    fn summary(&self, _: Generation) -> String {
        let webhooks = if self.webhooks.is_empty() { "" } else { " and webhooks" };
        format!("keys for DNS updates{webhooks} re-encrypted for the new cluster key")
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if state.tsig_keys.keys().any(|name| !self.sealed.contains_key(name))
            || state.webhooks.keys().any(|name| !self.webhooks.contains_key(name))
        {
            refuse!(Conflict, "a key was added meanwhile: run the command again");
        }
        for (name, key) in Arc::make_mut(&mut state.tsig_keys) {
            if let Some(sealed) = self.sealed.get(name) {
                key.sealed.clone_from(sealed);
            }
        }
        for (name, webhook) in Arc::make_mut(&mut state.webhooks) {
            if let Some(sealed) = self.webhooks.get(name) {
                webhook.sealed.clone_from(sealed);
            }
        }
        Ok(None)
    }
}
