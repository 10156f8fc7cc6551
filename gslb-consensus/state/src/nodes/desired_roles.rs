//! The role that an operator wants for each node: voter, standby, drained or replaced.

use crate::{Generation, State};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Default time for which a voter must be silent before autopilot considers it dead, in ms.
const DEFAULT_DEAD_AFTER_MS: u64 = 300_000;

/// The desired role of each node and the autopilot settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DesiredRoles {
    /// Desired roles by node ID. A node without an entry becomes a voter once it has caught up.
    pub roles: BTreeMap<u64, DesiredRole>,
    pub autopilot_off: bool,
    /// Time for which a voter must be silent before autopilot considers it dead, in ms. `None` means five minutes.
    pub dead_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DesiredRole {
    /// Whether the node is a standby, which replicates the log but does not vote.
    pub learner: bool,
    /// Whether the node is drained. A drained node does not act as leader, and signals that queries should go to other
    /// nodes.
    pub drained: bool,
    /// The ID of the node that replaces this node as a voter. The replaced node is then removed, or becomes a standby
    /// if `learner` is set.
    pub replaced_by: Option<u64>,
}

impl DesiredRoles {
    pub fn role(&self, id: u64) -> DesiredRole {
        self.roles.get(&id).copied().unwrap_or_default()
    }

    /// Returns how long a voter must be silent before autopilot considers it dead, in ms.
    pub fn dead_ms(&self) -> u64 {
        self.dead_ms.unwrap_or(DEFAULT_DEAD_AFTER_MS)
    }

    /// Deletes the desired role of a removed node and any replacement that refers to it.
    pub(crate) fn forget(&mut self, id: u64) {
        self.roles.remove(&id);
        for role in self.roles.values_mut().filter(|role| role.replaced_by == Some(id)) {
            role.replaced_by = None;
        }
        self.forget_defaults();
    }

    /// Makes the survivors of a takeover voters, and cancels all pending replacements.
    pub(crate) fn make_voters(&mut self, survivors: &BTreeSet<u64>) {
        for (id, role) in &mut self.roles {
            role.learner &= !survivors.contains(id);
            role.replaced_by = None;
        }
        self.forget_defaults();
    }

    /// Removes entries that equal the default role, so that equivalent settings produce equal states.
    pub(super) fn forget_defaults(&mut self) {
        self.roles.retain(|_, role| *role != DesiredRole::default());
    }
}

impl DesiredRole {
    /// Describes the role for the audit trail.
    pub(crate) fn describe(self, generation: Generation) -> String {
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
    /// Returns the ID of the node or observer with the given name or ID.
    pub fn node_named(&self, node: &str) -> Option<u64> {
        let found = self.nodes.iter().find(|(id, r)| r.name == node || id.to_string() == node);
        let observers = self.observers.iter();
        let mut observers = observers.filter(|(id, r)| r.name == node || id.to_string() == node);
        found.map(|(id, _)| *id).or_else(|| observers.next().map(|(id, _)| *id))
    }
}
