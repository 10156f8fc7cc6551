//! Removes a bearer token.

use crate::command::change::{Change, Sender, describe_both};
use crate::{Generation, Reply, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoveToken {
    pub name: String,
    pub reason: String,
}

impl Change for RemoveToken {
    fn summary(&self, _: Generation) -> String {
        format!("token remove {}", self.name)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_token(&self.name))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        match Arc::make_mut(&mut state.access).tokens.remove(&self.name) {
            Some(_) => Ok(None),
            None => {
                refuse!(NotFound, "there is no token {}: see gslbctl token list", self.name)
            }
        }
    }
}
