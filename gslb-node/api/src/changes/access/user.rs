//! Gives a user a role, or takes all rights.

use crate::GrantShape;
use crate::changes::{Asked, RequestError, Result};
use gslb_state::Command;
use gslb_state::command::{PutUser, RemoveUser};
use serde::{Deserialize, Serialize};

/// The role that a user is to have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UserRequest {
    /// Its name.
    pub name: String,
    /// What it may do.
    pub grant: GrantShape,
    /// Refused unless the user last changed there, as `changed` says; 0: unless there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<u64>,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

impl UserRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Command> {
        let Self { name, grant, expect, reason } = self;
        let grant = grant.try_into().map_err(|why: String| RequestError::bad(why))?;
        Ok(Command::PutUser(PutUser { name, grant, expect, reason }))
    }
}

/// The user that is to lose all rights.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveUserRequest {
    /// Its name.
    pub name: String,
    /// Refused unless the user last changed there, as `changed` says.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<u64>,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

impl RemoveUserRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Command> {
        let Self { name, expect, reason } = self;
        Ok(Command::RemoveUser(RemoveUser { name, expect, reason }))
    }
}
