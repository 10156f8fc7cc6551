//! Redeems an invite to add a node.

use super::Spent;
use crate::command::change::{Change, Sender, describe_both, or_none};
use crate::{Generation, Reply, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpendInvite {
    pub name: String,
    /// SHA-256 hash of the token that the node presented.
    pub sha256: [u8; 32],
    pub key: [u8; 32],
}

impl Change for SpendInvite {
    fn summary(&self, _: Generation) -> String {
        format!("node {} joins by its invite", self.name)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        let describe = |state: &State| {
            let node = state.nodes.iter().find(|(_, record)| record.name == self.name);
            or_none(node.map(|(id, _)| state.describe_node(*id)))
        };
        describe_both(before, after, describe)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        // Assign an ID to the invited node. A retry with the same key returns the same ID.
        let known = state.joining.invites.get(&self.name);
        let Some(invite) = known.filter(|invite| invite.sha256 == self.sha256) else {
            let who = worded!(state.generation, "An admin", "An operator");
            refuse!(
                NotFound,
                state.generation,
                "this token is not valid: it has expired, or was replaced or removed. {who} can make a new one \
                 (gslbctl node invite)",
                "this token is not known here: it has ended, was replaced or removed; have \
                 an operator make a new one (gslbctl node invite)"
            );
        };
        if let Some(spent) = invite.spent {
            if spent.key == self.key && state.nodes.contains_key(&spent.node) {
                state.grant(spent.node, self.key);
                return Ok(Some(spent.node));
            }
            let node = spent.node;
            refuse!(
                Conflict,
                state.generation,
                "node {node} has used this token already: each is for one node and its key. If that node is not \
                 yours, remove it",
                "this token was spent by node {node}: each lets in one node, with the key that it \
                 first showed. If that was not you, remove that node"
            );
        }
        let (record, is_witness) = (invite.record.clone(), invite.is_witness);
        let node = state.add_node(&record)?;
        if is_witness {
            Arc::make_mut(&mut state.witnesses).insert(node);
        }
        let joining = Arc::make_mut(&mut state.joining);
        if let Some(invite) = joining.invites.get_mut(&self.name) {
            invite.spent = Some(Spent { node, key: self.key });
        }
        state.grant(node, self.key);
        Ok(Some(node))
    }
}
