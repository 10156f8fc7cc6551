//! Records that another side cannot rejoin without an admin's choice.

use super::{Lineage, Side};
use crate::command::change::{Change, NONE, Sender};
use crate::{Generation, Reply, State};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// Another side that answers with its own state until an admin chooses a side.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conflict {
    pub other: Lineage,
    /// The names of the other side's members, by node ID.
    pub nodes: BTreeMap<u64, String>,
    pub reason: ConflictReason,
    /// Time at which the conflict was recorded, in ms of cluster time.
    pub since_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConflictReason {
    /// The author of the takeover is not an admin in the state of the returning nodes.
    InvalidAdmin { actor: String },
    /// A node on the side that took over has been removed in the state of the returning nodes.
    RemovedNode { id: u64 },
    /// The returning nodes hold changes that the survivors lack.
    MissingChanges { count: u64 },
    /// Each side has a takeover that the other side lacks.
    RivalTakeovers,
    /// The author of a choice is not an admin on the side that has to give way.
    InvalidChoice { actor: String },
    /// The sides have committed different entries in one Raft log. This reason is never committed.
    DivergedLogs,
}

impl ConflictReason {
    /// Returns a stable name for the API.
    pub fn code(&self) -> &'static str {
        match self {
            Self::InvalidAdmin { .. } => "invalid_admin",
            Self::RemovedNode { .. } => "removed_node",
            Self::MissingChanges { .. } => "missing_changes",
            Self::RivalTakeovers => "rival_takeovers",
            Self::InvalidChoice { .. } => "invalid_choice",
            Self::DivergedLogs => "diverged_logs",
        }
    }
}

/// Formats a clause that is true on both sides.
impl fmt::Display for ConflictReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InvalidAdmin { actor } => {
                write!(
                    f,
                    "{actor} requested the takeover, but is not an admin on the returning nodes"
                )
            }
            Self::RemovedNode { id } => {
                write!(f, "node {id} took over, but the returning nodes have removed it")
            }
            Self::MissingChanges { count } => {
                let noun = if *count == 1 { "change" } else { "changes" };
                write!(f, "the returning nodes hold {count} {noun} that the survivors lack")
            }
            Self::RivalTakeovers => f.write_str("both sides have taken over"),
            Self::DivergedLogs => {
                let text = "the sides have committed different changes, probably because nodes were restored from old copies";
                f.write_str(text)
            }
            Self::InvalidChoice { actor } => {
                write!(f, "{actor} chose a side, but is not an admin on both sides")
            }
        }
    }
}

/// Records a conflict with another side. A node sends it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteConflict {
    pub other: Lineage,
    /// The members of the other side, as that side lists them.
    pub members: BTreeMap<u64, String>,
    pub reason: ConflictReason,
}

impl NoteConflict {
    pub fn about(other: &Side, reason: ConflictReason) -> Self {
        Self { other: other.lineage(), members: other.members.clone(), reason }
    }
}

impl State {
    /// Returns whether this state would accept `note`.
    pub fn needs(&self, note: &NoteConflict) -> bool {
        // After a choice, a note is outdated unless it rejects that choice.
        let rejected_actor = match &note.reason {
            ConflictReason::InvalidChoice { actor } => Some(actor),
            _ => None,
        };
        let choice = self.takeovers.choice_against(&note.other);
        let is_current = choice.is_none_or(|choice| rejected_actor == Some(&choice.by.actor));
        is_current
            && note.other != self.lineage()
            && self.takeovers.conflict_with(&note.other).is_none()
            && !self.nodes_on_side(&note.other, &note.members).is_empty()
    }

    /// Returns those of another side's `members` that are really on that side. A side still lists the nodes that have
    /// left it by a takeover.
    fn nodes_on_side(
        &self,
        other: &Lineage,
        members: &BTreeMap<u64, String>,
    ) -> BTreeMap<u64, String> {
        let has_left_this_side = self.lineage().is_ancestor_of(other);
        let is_here = |id: u64| self.nodes.contains_key(&id) && !self.is_lost(id);
        let mut nodes = members.clone();
        nodes.retain(|id, _| !self.has_removed(*id) && (has_left_this_side || !is_here(*id)));
        nodes
    }
}

impl Change for NoteConflict {
    fn summary(&self, _: Generation) -> String {
        format!("conflict after a takeover: {}", self.reason)
    }

    fn before_and_after(&self, before: &State, _: &State) -> (String, String) {
        let nodes = before.nodes_on_side(&self.other, &self.members);
        let names: Vec<String> = nodes.into_values().collect();
        (NONE.to_owned(), format!("conflict with {}", names.join(", ")))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if !state.needs(self) {
            refuse!(Conflict, "the conflict is already recorded or resolved");
        }
        let conflict = Conflict {
            other: self.other.clone(),
            nodes: state.nodes_on_side(&self.other, &self.members),
            reason: self.reason.clone(),
            since_ms: state.time_ms,
        };
        Arc::make_mut(&mut state.takeovers).conflicts.push(conflict);
        Ok(None)
    }
}
