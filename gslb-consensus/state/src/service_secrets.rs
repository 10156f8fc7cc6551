//! The encrypted secrets for other services: the URLs of webhooks, and the client secrets of providers. A rotation of
//! the cluster key and a restore treat them alike.

use crate::State;
use std::sync::Arc;

impl State {
    /// Returns the secrets, each with a unique description of its owner.
    pub fn service_secrets(&self) -> impl Iterator<Item = (String, &[u8])> {
        let webhooks =
            self.webhooks.iter().map(|(name, it)| (format!("webhook {name}"), &*it.sealed));
        let providers =
            self.providers.iter().map(|(name, it)| (format!("provider {name}"), &*it.sealed));
        webhooks.chain(providers).filter(|(_, sealed)| !sealed.is_empty())
    }

    /// Lets `update` change each secret. If it returns false, a webhook is removed, and a provider loses its secrets.
    pub fn update_service_secrets(&mut self, mut update: impl FnMut(String, &mut Vec<u8>) -> bool) {
        Arc::make_mut(&mut self.webhooks)
            .retain(|name, it| update(format!("webhook {name}"), &mut it.sealed));
        for (name, provider) in Arc::make_mut(&mut self.providers) {
            let sealed = &mut Arc::make_mut(provider).sealed;
            if !sealed.is_empty() && !update(format!("provider {name}"), sealed) {
                sealed.clear();
            }
        }
    }
}
