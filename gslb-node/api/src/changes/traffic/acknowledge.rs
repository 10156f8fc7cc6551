//! Acknowledges a dropped emergency change.

use crate::changes::{RequestContext, Result, parse_field};
use gslb_state::Command;
use gslb_state::emergency::AcknowledgeEmergency;
use serde::{Deserialize, Serialize};

/// A request to end the warning about a dropped emergency change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct AcknowledgeRequest {
    /// The ID of the dropped change, or `all`.
    pub id: String,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl AcknowledgeRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let id = (self.id != "all").then(|| parse_field("id", &self.id)).transpose()?;
        Ok(Command::AcknowledgeEmergency(AcknowledgeEmergency { id, reason: self.reason }))
    }
}
