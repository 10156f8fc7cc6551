//! Promotes, demotes, drains or replaces a node.

use super::node::find_node;
use crate::changes::{RequestContext, RequestError, Result};
use gslb_state::Command;
use gslb_state::command::SetDesiredRole;
use serde::{Deserialize, Serialize};

/// A request to change the role of a node. Omitted fields keep their current values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct SeatRequest {
    /// The name or ID of the node.
    pub node: String,
    /// If true, the node becomes a standby learner. If false, it becomes a voter once it has caught up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standby: Option<bool>,
    /// Whether the node is drained.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drained: Option<bool>,
    /// The name or ID of the node that replaces this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced_by: Option<String>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl SeatRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Command> {
        if self.standby.is_none() && self.drained.is_none() && self.replaced_by.is_none() {
            let message = "the request changes nothing: set `standby`, `drained` or `replaced_by`";
            return Err(RequestError::bad_request(message));
        }
        let id = find_node(context.state, &self.node)?;
        let replacement = self.replaced_by.as_deref().map(|name| find_node(context.state, name));
        let (learner, drained, reason) = (self.standby, self.drained, self.reason);
        let replaced_by = replacement.transpose()?;
        Ok(Command::SetDesiredRole(SetDesiredRole { id, learner, drained, replaced_by, reason }))
    }
}
