//! Decides what a node does when it meets another side.

use super::changes::ChangeMark;
use super::{Choice, Conflict, ConflictReason, Lineage, Takeover};
use crate::emergency::EmergencyId;
use crate::{Revision, State};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The summary of a state that nodes of different sides exchange.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Side {
    pub revision: Revision,
    /// The names of the members that the side does not regard as lost, by node ID.
    pub members: BTreeMap<u64, String>,
    pub takeovers: Vec<Takeover>,
    pub conflicts: Vec<Conflict>,
    pub choices: Vec<Choice>,
    /// The side's newest changes.
    pub(super) changes: Vec<ChangeMark>,
    /// The emergency changes that the side has settled.
    pub(super) emergencies: Vec<EmergencyId>,
}

impl Side {
    pub fn lineage(&self) -> Lineage {
        Lineage(self.takeovers.iter().map(|takeover| takeover.id).collect())
    }
}

/// Returns the history number before the first takeover. A restore changes that number.
fn first_history(takeovers: &[Takeover], revision: Revision) -> u32 {
    takeovers.first().map_or(revision.history, |takeover| takeover.from.history)
}

/// The action of a node that has met another side.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    /// Both nodes share one Raft log.
    SameSide,
    /// This node stays. The nodes of the other side decide whether they can rejoin.
    Stay,
    /// This node joins the other side, which has all its changes.
    Rejoin,
    /// An admin has chosen the other side. This node saves its changes and then joins that side.
    GiveWay,
    /// Both sides keep answering until an admin chooses one.
    Conflict(ConflictReason),
}

impl State {
    pub fn side(&self) -> Side {
        let members = self.nodes.iter().filter(|(id, _)| !self.is_lost(**id));
        Side {
            revision: self.revision(),
            members: members.map(|(id, record)| (*id, record.name.clone())).collect(),
            takeovers: self.takeovers.records.clone(),
            conflicts: self.takeovers.conflicts.clone(),
            choices: self.takeovers.choices.clone(),
            changes: self.changes.marks().collect(),
            emergencies: self.emergencies.settled.iter().map(|(id, _)| *id).collect(),
        }
    }

    /// Decides what the node with this state does about the side `other`, which the node `sender` has described. This
    /// state must include the uncommitted tail of the node's log, because another node may have confirmed those entries.
    pub fn judge(&self, sender: u64, other: &Side) -> Verdict {
        match self.judge_side(other) {
            // Never follow a removed node. Its certificate is still valid, and it can describe any takeover or choice.
            Verdict::Rejoin | Verdict::GiveWay if self.has_removed(sender) => {
                Verdict::Conflict(ConflictReason::RemovedNode { id: sender })
            }
            verdict => verdict,
        }
    }

    fn judge_side(&self, other: &Side) -> Verdict {
        let (own, theirs) = (self.lineage(), other.lineage());
        if own == theirs {
            return Verdict::SameSide;
        }
        // A cluster that was restored from a backup has left its former nodes behind.
        if first_history(&self.takeovers.records, self.revision())
            != first_history(&other.takeovers, other.revision)
        {
            return Verdict::Stay;
        }
        let conflict = |known: &Conflict| Verdict::Conflict(known.reason.clone());
        let own_conflict = self.takeovers.conflict_with(&theirs).map(conflict);
        if let Some(choice) = other.choices.iter().rfind(|choice| choice.covers(&own, &theirs)) {
            if self.is_admin(&choice.by.actor, choice.by.caller.proof) {
                return Verdict::GiveWay;
            }
            let actor = choice.by.actor.clone();
            return Verdict::Conflict(ConflictReason::InvalidChoice { actor });
        }
        if self.takeovers.choice_against(&theirs).is_some() {
            return own_conflict.unwrap_or(Verdict::Stay);
        }
        // A node that lacks the changes of its own side stays too. Otherwise its side could lose the quorum that it
        // needs to be chosen.
        let their_conflict = other.conflicts.iter().find(|known| known.other == own).map(conflict);
        if let Some(verdict) = own_conflict.or(their_conflict) {
            return verdict;
        }
        if theirs.is_ancestor_of(&own) {
            return Verdict::Stay;
        }
        match other.takeovers.get(own.0.len()).filter(|_| own.is_ancestor_of(&theirs)) {
            Some(takeover) => {
                self.objection(takeover, other).map_or(Verdict::Rejoin, Verdict::Conflict)
            }
            None => Verdict::Conflict(ConflictReason::RivalTakeovers),
        }
    }

    /// Returns the reason why this node cannot safely follow `takeover`, by which `other` has left this side.
    fn objection(&self, takeover: &Takeover, other: &Side) -> Option<ConflictReason> {
        // The early removal of such a token is a change that the other side lacks.
        let has_expired = takeover.token_expires_ms.is_some_and(|at_ms| at_ms <= self.time_ms);
        if !has_expired && !self.is_admin(&takeover.by.actor, takeover.by.caller.proof) {
            return Some(ConflictReason::InvalidAdmin { actor: takeover.by.actor.clone() });
        }
        if let Some(id) = takeover.survivors.iter().find(|id| self.has_removed(**id)) {
            return Some(ConflictReason::RemovedNode { id: *id });
        }
        let (listed, omitted) = self.changes_missing_from(other);
        let count = listed.len() as u64 + omitted;
        (count > 0).then_some(ConflictReason::MissingChanges { count })
    }
}
