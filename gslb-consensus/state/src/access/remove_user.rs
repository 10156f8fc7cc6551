//! Revokes all rights of a user.

use super::users::{check_name, check_not_own};
use crate::command::change::{Change, Sender, describe_both};
use crate::{Command, Generation, Reply, State};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoveUser {
    /// The user name, as in the user's certificate.
    pub name: String,
    /// If set, the command is refused unless the user last changed at this log index.
    pub expect: Option<u64>,
    pub reason: String,
}

impl Change for RemoveUser {
    fn summary(&self, _: Generation) -> String {
        format!("user remove {}", self.name)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_user(&self.name))
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        check_name(&self.name)?;
        state.check_expected(&self.name, self.expect)?;
        check_not_own(&self.name, by)?;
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
