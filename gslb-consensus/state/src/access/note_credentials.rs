//! Records the certificates and tokens that are in use, so that their expiry can be announced.

use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use gslb_model::limits::{TOKENS_MAX, USERS_MAX};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Credential {
    /// The newest certificate of the admin or user with this name.
    Certificate(String),
    Token(String),
}

/// The expiry of each credential, in seconds since 1970.
pub type Credentials = BTreeMap<Credential, u64>;

/// Adds the credentials that callers have presented to a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteCredentials {
    pub used: Credentials,
}

impl Change for NoteCredentials {
    fn summary(&self, _: Generation) -> String {
        "credentials in use".to_owned()
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        state.credentials = Arc::new(state.credentials_with(&self.used));
        Ok(None)
    }
}

impl State {
    /// Merges the recorded credentials with `used`, and omits those of removed users and tokens.
    pub fn credentials_with(&self, used: &Credentials) -> Credentials {
        let mut all = Credentials::new();
        for (credential, &ends_s) in self.credentials.iter().chain(used) {
            let is_current = match credential {
                Credential::Certificate(name) => {
                    self.access.users.get(name).is_none_or(|user| user.grant.is_some())
                }
                Credential::Token(name) => {
                    self.access.tokens.get(name).and_then(|it| Some(it.expires_ms? / 1_000))
                        == Some(ends_s)
                }
            };
            if is_current && (all.len() < USERS_MAX + TOKENS_MAX || all.contains_key(credential)) {
                let latest_s = all.entry(credential.clone()).or_default();
                *latest_s = ends_s.max(*latest_s);
            }
        }
        all
    }
}
