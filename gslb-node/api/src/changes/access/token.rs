//! Creates or removes a bearer token.

use crate::GrantShape;
use crate::changes::{RequestContext, RequestError, Result, optional_duration, sha256};
use gslb_state::Command;
use gslb_state::command::{PutToken, RemoveToken};
use serde::{Deserialize, Serialize};

/// A request to create a bearer token. Only the hash of the token is sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct NewToken {
    /// The unique name of the token.
    pub name: String,
    /// The SHA-256 of the full token text, in hexadecimal.
    pub sha256: String,
    /// The permissions of the token.
    pub grant: GrantShape,
    /// The lifetime of the token, such as `30d`. If omitted, the token is valid until it is removed.
    #[serde(rename = "for", default, skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl NewToken {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let (sha256, for_ms) =
            (sha256(&self.sha256)?, optional_duration("for", self.lasts.as_ref())?);
        let Self { name, grant, reason, .. } = self;
        let grant = grant.try_into().map_err(|reason: String| RequestError::bad_request(reason))?;
        Ok(Command::PutToken(PutToken { name, sha256, grant, for_ms, reason }))
    }
}

/// A request to remove a bearer token.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveTokenRequest {
    /// The name of the token.
    pub name: String,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl RemoveTokenRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let Self { name, reason } = self;
        Ok(Command::RemoveToken(RemoveToken { name, reason }))
    }
}
