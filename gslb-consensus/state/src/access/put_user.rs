//! Sets the role of a user.

use super::users::{check_name, check_not_own};
use crate::command::change::{Change, Sender, describe_both};
use crate::{Command, Generation, Grant, Reply, Role, State};
use gslb_model::limits::USERS_MAX;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutUser {
    /// The user name, as in the user's certificate.
    pub name: String,
    pub grant: Grant,
    /// If set, the command is refused unless the user last changed at this log index. 0 means that the user must not
    /// exist.
    pub expect: Option<u64>,
    pub reason: String,
}

impl Change for PutUser {
    fn summary(&self, _: Generation) -> String {
        format!("user {} is {}", self.name, self.grant)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_user(&self.name))
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        check_name(&self.name)?;
        self.grant.check()?;
        state.check_expected(&self.name, self.expect)?;
        if self.grant.role < Role::Admin {
            check_not_own(&self.name, by)?;
        }
        let users = &state.access.users;
        if users.len() >= USERS_MAX && !users.contains_key(&self.name) {
            refuse!(Limit, "there are {USERS_MAX} users already");
        }
        state.set_user(&self.name, Some(self.grant.clone()), by.name);
        Ok(None)
    }
}

impl PutUser {
    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        before.user_command(&self.name)
    }
}
