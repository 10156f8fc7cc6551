//! The role that an operator wants for each node: voter, standby, drained or replaced.

use crate::{Generation, State};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How long a voter must be silent before autopilot takes it for dead, if nothing is declared, ms.
const DEAD_MS: u64 = 300_000;

/// What is agreed of the nodes beside their records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DesiredRoles {
    /// What an operator wants of a node; none: that it votes once it has caught up.
    pub roles: BTreeMap<u64, DesiredRole>,
    pub autopilot_off: bool,
    /// How long a voter must be silent before autopilot takes it for dead, ms; none: five minutes.
    pub dead_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DesiredRole {
    /// It follows and has no vote: it stands by.
    pub learner: bool,
    /// It does not lead, and says that queries should go elsewhere.
    pub drained: bool,
    /// This node takes its vote; then it is removed, or stands by if it is to be a learner.
    pub replaced_by: Option<u64>,
}

impl DesiredRoles {
    pub fn role(&self, id: u64) -> DesiredRole {
        self.roles.get(&id).copied().unwrap_or_default()
    }

    /// How long a voter must be silent before autopilot takes it for dead, ms.
    pub fn dead_ms(&self) -> u64 {
        self.dead_ms.unwrap_or(DEAD_MS)
    }

    /// Forgets what was wanted of a node that is no more.
    pub(crate) fn forget(&mut self, id: u64) {
        self.roles.remove(&id);
        for role in self.roles.values_mut().filter(|role| role.replaced_by == Some(id)) {
            role.replaced_by = None;
        }
        self.forget_defaults();
    }

    /// A role that asks for nothing is not kept, so that equal wishes are equal states.
    pub(super) fn forget_defaults(&mut self) {
        self.roles.retain(|_, role| *role != DesiredRole::default());
    }
}

impl DesiredRole {
    /// As the audit trail has it.
    pub(crate) fn in_words(self, generation: Generation) -> String {
        let role = if self.learner {
            worded!(generation, "standby", "stands by")
        } else {
            worded!(generation, "voter", "votes")
        };
        let drained = if self.drained { ", drained" } else { "" };
        let replaced = self.replaced_by.map(|by| format!(", replaced by node {by}"));
        format!("{role}{drained}{}", replaced.unwrap_or_default())
    }
}

impl State {
    /// The node that an operator means by a name or a number.
    pub fn node_named(&self, node: &str) -> Option<u64> {
        let found = self.nodes.iter().find(|(id, r)| r.name == node || id.to_string() == node);
        let observers = self.observers.iter();
        let mut observers = observers.filter(|(id, r)| r.name == node || id.to_string() == node);
        found.map(|(id, _)| *id).or_else(|| observers.next().map(|(id, _)| *id))
    }
}
