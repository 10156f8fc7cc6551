//! Sets a node's desired role in order to drain, demote, promote or replace it.

use super::DesiredRole;
use crate::command::change::{Change, Sender, describe_both};
use crate::{Command, Generation, Reply, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Changes a node's desired role. Fields that are `None` stay unchanged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetDesiredRole {
    pub id: u64,
    /// `true` makes the node a standby (Raft learner). `false` makes it a voter once it has caught up.
    pub learner: Option<bool>,
    pub drained: Option<bool>,
    pub replaced_by: Option<u64>,
    pub reason: String,
}

impl Change for SetDesiredRole {
    fn summary(&self, _: Generation) -> String {
        let Self { id, learner, drained, replaced_by, .. } = self;
        match (replaced_by, learner, drained) {
            (Some(by), Some(true), _) => format!("node {by} takes the vote of node {id}"),
            (Some(by), ..) => format!("node replace {id} --by {by}"),
            (None, Some(true), _) => format!("node demote {id}"),
            (None, Some(false), _) => format!("node promote {id}"),
            (None, None, Some(true)) => format!("node drain {id}"),
            (None, None, _) => format!("node drain {id} --clear"),
        }
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| {
            state.desired_roles.role(self.id).describe(state.generation)
        })
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        self.check(state)?;
        let desired_roles = Arc::make_mut(&mut state.desired_roles);
        let role = desired_roles.roles.entry(self.id).or_default();
        if let Some(learner) = self.learner {
            // Promoting or demoting a node cancels its pending replacement.
            *role = DesiredRole { learner, replaced_by: None, ..*role };
        }
        role.drained = self.drained.unwrap_or(role.drained);
        if let Some(replacement) = self.replaced_by {
            role.replaced_by = Some(replacement);
            if let Some(role) = desired_roles.roles.get_mut(&replacement) {
                role.learner = false;
            }
        }
        desired_roles.forget_defaults();
        if !state.anycast.announcers.is_empty() {
            state.change_anycast(|_| ());
        }
        Ok(None)
    }
}

impl SetDesiredRole {
    /// Returns the command that undoes this role change. Returns `None` if a node replacement is involved, because the
    /// Raft vote may already be moving to the replacement node.
    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let DesiredRole { learner, drained, replaced_by } = before.desired_roles.role(self.id);
        let is_plain = self.replaced_by.is_none() && replaced_by.is_none();
        let (learner, drained) = (self.learner.map(|_| learner), self.drained.map(|_| drained));
        let (id, reason) = (self.id, String::new());
        is_plain.then_some(Command::SetDesiredRole(Self {
            id,
            learner,
            drained,
            replaced_by,
            reason,
        }))
    }

    fn check(&self, state: &State) -> Result<(), Reply> {
        if state.observers.contains_key(&self.id) {
            refuse!(Invalid, "node {} is an observer: it has no vote and never leads", self.id);
        }
        if !state.nodes.contains_key(&self.id) {
            refuse!(NotFound, "there is no node {}: see gslbctl node list", self.id);
        }
        self.replaced_by.map_or(Ok(()), |replacement| self.check_replacement(state, replacement))
    }

    /// Refuses a replacement node that does not exist, is the same node, cannot do its work, or is itself drained or
    /// being replaced.
    fn check_replacement(&self, state: &State, by: u64) -> Result<(), Reply> {
        let role = state.desired_roles.role(by);
        let reason = if by == self.id {
            "a node cannot take its own place".to_owned()
        } else if !state.nodes.contains_key(&by) {
            format!("there is no node {by} to take its place: add it first")
        } else if state.is_witness(by) && !state.is_witness(self.id) {
            format!(
                "node {by} is a witness, which answers no queries: it can replace only another witness"
            )
        } else if role.drained {
            format!("node {by} is drained: end that first (gslbctl node drain {by} --clear)")
        } else if role.replaced_by.is_some() {
            format!("node {by} is being replaced itself")
        } else {
            return Ok(());
        };
        refuse!(Invalid, reason)
    }
}
