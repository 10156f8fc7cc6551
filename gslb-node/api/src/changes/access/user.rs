//! Assigns a role to a user, or revokes all of the user's permissions.

use crate::GrantShape;
use crate::changes::{RequestContext, RequestError, Result};
use gslb_state::Command;
use gslb_state::command::{PutUser, RemoveUser};
use gslb_state::sso::RestorePerson;
use serde::{Deserialize, Serialize};

/// A request to assign a role to a user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct UserRequest {
    /// The name of the user.
    pub name: String,
    /// The permissions of the user.
    pub grant: GrantShape,
    /// If set, the request is refused unless this value equals the user's `changed` field. 0 requires that the user
    /// does not exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<u64>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl UserRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let Self { name, grant, expect, reason } = self;
        let grant = grant.try_into().map_err(|reason: String| RequestError::bad_request(reason))?;
        Ok(Command::PutUser(PutUser { name, grant, expect, reason }))
    }
}

/// A request to revoke all permissions of a user.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveUserRequest {
    /// The name of the user.
    pub name: String,
    /// If set, the request is refused unless this value equals the user's `changed` field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<u64>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
    /// Whether to remove the tokens that have the user's name or that the user has created.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub with_tokens: bool,
}

impl RemoveUserRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Command> {
        let Self { name, expect, reason, with_tokens } = self;
        let people = &context.state.people;
        if let Some((identity, _)) =
            people.iter().find(|(_, it)| name.contains('@') && it.label.eq_ignore_ascii_case(&name))
        {
            return Err(RequestError::bad_request(format!(
                "{name} is no stable ID: its identity is {identity}"
            )));
        }
        Ok(Command::RemoveUser(RemoveUser { name, expect, reason, with_tokens }))
    }
}

/// A request to let a removed identity of a provider sign in again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RestoreUserRequest {
    /// The identity, as `PROVIDER:ID`.
    pub name: String,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl RestoreUserRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        Ok(Command::RestorePerson(RestorePerson { identity: self.name, reason: self.reason }))
    }
}
