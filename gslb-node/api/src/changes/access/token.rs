//! Creates or removes a bearer token.

use crate::GrantShape;
use crate::changes::{Asked, RequestError, Result, optional_duration, sha256};
use gslb_state::Command;
use gslb_state::command::{PutToken, RemoveToken};
use serde::{Deserialize, Serialize};

/// A new bearer token, without its text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewToken {
    /// Its name, unique.
    pub name: String,
    /// SHA-256 of its whole text, in hexadecimal.
    pub sha256: String,
    /// What its holder may do.
    pub grant: GrantShape,
    /// For how long, as `30d`; none: until it is removed.
    #[serde(rename = "for", default, skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

impl NewToken {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Command> {
        let (sha256, for_ms) =
            (sha256(&self.sha256)?, optional_duration("for", self.lasts.as_ref())?);
        let Self { name, grant, reason, .. } = self;
        let grant = grant.try_into().map_err(|why: String| RequestError::bad(why))?;
        Ok(Command::PutToken(PutToken { name, sha256, grant, for_ms, reason }))
    }
}

/// The token that is to go.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveTokenRequest {
    /// Its name.
    pub name: String,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

impl RemoveTokenRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Command> {
        let Self { name, reason } = self;
        Ok(Command::RemoveToken(RemoveToken { name, reason }))
    }
}
