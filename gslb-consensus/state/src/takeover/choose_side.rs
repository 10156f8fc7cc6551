//! Resolves a conflict in favour of the side that applies the command.

use super::start::check_reason;
use super::{Author, Handover, Lineage};
use crate::command::change::{Change, Sender, describe_both};
use crate::{Generation, Reply, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// An admin's decision that all nodes of another side give way, including those that return later.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Choice {
    pub discarded: Lineage,
    pub by: Author,
}

impl Choice {
    /// Returns whether the side `other` must give way to the side `chosen`, which holds this choice. That applies to the
    /// discarded side, and to the nodes that this side had lost since it parted from the chosen side.
    pub(super) fn covers(&self, other: &Lineage, chosen: &Lineage) -> bool {
        *other == self.discarded
            || (other.is_ancestor_of(&self.discarded) && !other.is_ancestor_of(chosen))
    }
}

/// Chooses this side. The nodes of the other side then save their changes and rejoin.
///
/// The chosen side may have no quorum, so the command is not committed in a running log. It is applied right after a
/// takeover by the chosen side, and the new log starts from the result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChooseSide {
    pub other: Handover,
    pub reason: String,
}

impl Change for ChooseSide {
    fn summary(&self, _: Generation) -> String {
        format!("cluster choose: the side at revision {} gives way", self.other.side.revision)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, State::describe_side)
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        check_reason(&self.reason)?;
        let side = &self.other.side;
        let (own, discarded) = (state.lineage(), side.lineage());
        if own == discarded || own.is_ancestor_of(&discarded) {
            refuse!(Conflict, "a side can be chosen only together with a takeover by that side");
        }
        state.raise_history_above(side.revision.history);
        state.merge_discarded_side(&self.other, by)?;
        let caller = by.caller.cloned().unwrap_or_default();
        if !state.is_admin(by.name, caller.proof) {
            refuse!(
                Forbidden,
                "{} was revoked on the other side: an admin of both sides has to choose",
                by.name
            );
        }
        let (actor, reason) = (by.name.to_owned(), self.reason.clone());
        let choice =
            Choice { discarded, by: Author { actor, caller, at_ms: state.time_ms, reason } };
        let takeovers = Arc::make_mut(&mut state.takeovers);
        takeovers.conflicts.retain(|conflict| !choice.covers(&conflict.other, &own));
        takeovers.choices.retain(|earlier| earlier.discarded != choice.discarded);
        takeovers.choices.push(choice);
        Ok(None)
    }
}
