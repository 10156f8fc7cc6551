//! Confirms a configuration change, which cancels its automatic rollback.

use crate::changes::{RequestContext, Result, parse_field};
use gslb_state::history::ConfirmConfig;
use gslb_state::{Command, Revision};
use serde::{Deserialize, Serialize};

/// A request to keep a configuration that was applied with `rollback_after`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ConfirmRequest {
    /// The revision of the change, such as `1.42` or `42`.
    pub revision: String,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl ConfirmRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Command> {
        let revision = match self.revision.parse() {
            Ok(index) => Revision { history: context.state.history, index },
            Err(_) => parse_field("revision", &self.revision)?,
        };
        Ok(Command::ConfirmConfig(ConfirmConfig { revision, reason: self.reason }))
    }
}
