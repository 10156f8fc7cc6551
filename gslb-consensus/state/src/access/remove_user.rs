//! Revokes all rights of a user.

use super::users::{check_name, check_not_own};
use crate::command::change::{Change, Sender, describe_both};
use crate::formats::optional;
use crate::sso::identity_of;
use crate::{Command, Generation, Reply, State};
use crate::{OldFeature, Role, Token};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoveUser {
    /// The user name, as in the user's certificate, or the identity of a provider.
    pub name: String,
    /// If set, the command is refused unless the user last changed at this log index.
    pub expect: Option<u64>,
    pub reason: String,
    /// Whether to remove [the user's tokens](State::tokens_of) too.
    #[serde(with = "optional")]
    pub with_tokens: bool,
}

impl Change for RemoveUser {
    fn summary(&self, _: Generation) -> String {
        format!("user remove {}{}", self.name, if self.with_tokens { " with tokens" } else { "" })
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        let tokens =
            Vec::from_iter(before.tokens_of(&self.name).into_iter().filter(|_| self.with_tokens));
        let (before, after) = describe_both(before, after, |state| state.describe_user(&self.name));
        if tokens.is_empty() {
            (before, after)
        } else {
            (format!("{before}; tokens {}", tokens.join(", ")), after)
        }
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        match self.name.split_once(':').filter(|_| state.has(OldFeature::SingleSignOn)) {
            Some((provider, id)) => state.check_identity(provider, id)?,
            None => check_name(&self.name)?,
        }
        state.check_expected(&self.name, self.expect)?;
        check_not_own(&self.name, by)?;
        if self.with_tokens {
            let tokens = state.tokens_of(&self.name);
            Arc::make_mut(&mut state.access).tokens.retain(|name, _| !tokens.contains(name));
        }
        // Record the removal even for an unknown user, so that a lost admin certificate can be revoked.
        state.set_user(&self.name, None, by.name);
        Ok(None)
    }
}

impl RemoveUser {
    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        before.user_command(&self.name)
    }
}

impl State {
    /// Returns the tokens that have a user's name, that the user has created, or that the latter have created. The
    /// name of a provider's identity is the start of its email address.
    pub fn tokens_of(&self, user: &str) -> BTreeSet<String> {
        let label = self.people.get(user).map_or(user, |person| &person.label);
        let short =
            label.split('@').next().unwrap_or(label).to_ascii_lowercase().replace(['.', '_'], "-");
        // A creator is stored by name only, and a user may have the same name as a token.
        let can_create = |name: &String| {
            !self.access.users.contains_key(name)
                && self.access.tokens.get(name).is_some_and(|it| it.grant.role == Role::Admin)
        };
        let tokens = || self.access.tokens.iter();
        let mut created = BTreeSet::new();
        loop {
            let is_own = |(_, token): &(&String, &Token)| {
                identity_of(&token.by).unwrap_or(&token.by) == user
                    || (created.contains(&token.by) && can_create(&token.by))
            };
            let all = BTreeSet::from_iter(tokens().filter(is_own).map(|(name, _)| name.clone()));
            if all == created {
                created.extend(self.access.tokens.contains_key(&short).then_some(short));
                return created;
            }
            created = all;
        }
    }
}
