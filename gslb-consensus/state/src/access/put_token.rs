//! Adds a bearer token.

use super::users::{Token, check_name};
use crate::command::change::{Change, Sender, describe_both};
use crate::{Generation, Grant, Reply, State};
use gslb_model::limits::TOKENS_MAX;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutToken {
    pub name: String,
    /// SHA-256 hash of the whole token string.
    pub sha256: [u8; 32],
    pub grant: Grant,
    /// Lifetime of the token, in ms of cluster time. `None` if it is valid until removed.
    pub for_ms: Option<u64>,
    pub reason: String,
}

impl Change for PutToken {
    fn summary(&self, _: Generation) -> String {
        format!("token add {} as {}", self.name, self.grant)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_token(&self.name))
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        self.check(state)?;
        let token = Token {
            grant: self.grant.clone(),
            sha256: self.sha256,
            by: by.name.to_owned(),
            at_ms: state.time_ms,
            expires_ms: self.for_ms.map(|ms| state.time_ms.saturating_add(ms)),
        };
        Arc::make_mut(&mut state.access).tokens.insert(self.name.clone(), token);
        Ok(None)
    }
}

impl PutToken {
    fn check(&self, state: &State) -> Result<(), Reply> {
        check_name(&self.name)?;
        self.grant.check()?;
        if state.access.tokens.contains_key(&self.name) {
            refuse!(Conflict, "there is a token {} already: remove it first", self.name);
        }
        if state.access.tokens.len() >= TOKENS_MAX {
            refuse!(Limit, "there are {TOKENS_MAX} tokens already");
        }
        if self.for_ms == Some(0) {
            refuse!(
                Invalid,
                state.generation,
                "--for must be longer than 0s",
                "a token lasts longer than nothing"
            );
        }
        Ok(())
    }
}
