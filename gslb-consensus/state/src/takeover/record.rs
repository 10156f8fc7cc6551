//! The replicated records of takeovers and their consequences.

use super::changes::ChangeMark;
use super::node_ids::SkippedIds;
use super::{Choice, Conflict, DiscardedChanges, Lineage, TakeoverId};
use crate::{Caller, Proof, Revision, Role, State};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The admin who requested a takeover or chose a side.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Author {
    pub actor: String,
    pub caller: Caller,
    /// Time of the request, in ms since 1970.
    pub at_ms: u64,
    pub reason: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Takeover {
    pub id: TakeoverId,
    pub by: Author,
    /// The revision from which the survivors continued.
    pub from: Revision,
    /// The history number that the takeover started.
    pub history: u32,
    pub survivors: BTreeSet<u64>,
    /// The members that did not take part.
    pub lost: BTreeSet<u64>,
    /// The expiry of the admin's token, in ms of cluster time. `None` without a token that expires.
    pub(super) token_expires_ms: Option<u64>,
    pub(super) fork: Fork,
}

/// The point up to which the log of a takeover's survivors is known to equal the log of the lost nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Fork {
    /// The highest log index that the survivors knew to be committed.
    pub(super) committed_index: u64,
    /// A lower bound for the number of changes up to that index.
    pub(super) committed_changes: u64,
    /// The changes after that index. The lost nodes may have committed them, or other entries in their place.
    pub(super) tail: Vec<ChangeMark>,
}

/// Everything that takeovers add to the state. It is empty in a cluster that never had one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Takeovers {
    /// The takeovers that led to this state, oldest first.
    pub records: Vec<Takeover>,
    /// The members that are outside the Raft membership until they rejoin.
    pub lost: BTreeSet<u64>,
    /// The other sides that wait for an admin's choice.
    pub conflicts: Vec<Conflict>,
    /// The choices in favour of this side, at most one for each other side.
    pub choices: Vec<Choice>,
    /// The changes that nodes of other sides gave up, oldest first.
    pub discarded: Vec<DiscardedChanges>,
    pub(super) skipped_ids: SkippedIds,
}

impl Takeovers {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the unresolved conflict with the side `other`.
    pub fn conflict_with(&self, other: &Lineage) -> Option<&Conflict> {
        self.conflicts.iter().find(|conflict| conflict.other == *other)
    }

    /// Returns the choice in favour of this side and against the side `other`.
    pub fn choice_against(&self, other: &Lineage) -> Option<&Choice> {
        let own = self.lineage();
        self.choices.iter().rfind(|choice| choice.covers(other, &own))
    }

    fn lineage(&self) -> Lineage {
        Lineage(self.records.iter().map(|takeover| takeover.id).collect())
    }

    /// Returns a copy for observers, without authors, reasons and discarded changes.
    pub(crate) fn for_observers(&self) -> Self {
        let mut public = Self { discarded: Vec::new(), ..self.clone() };
        let anonymous = |by: &Author| Author { at_ms: by.at_ms, ..Author::default() };
        for takeover in &mut public.records {
            takeover.by = anonymous(&takeover.by);
            (takeover.token_expires_ms, takeover.fork) = (None, Fork::default());
        }
        for choice in &mut public.choices {
            choice.by = anonymous(&choice.by);
        }
        public
    }
}

impl State {
    pub fn lineage(&self) -> Lineage {
        self.takeovers.lineage()
    }

    /// Returns the revision of the log entry at `index`. Log indexes continue across a takeover, so an entry from before
    /// a takeover has an earlier history number.
    pub fn revision_at(&self, index: u64) -> Revision {
        let mut starts = self.takeovers.records.iter().map(|takeover| takeover.from);
        let history =
            starts.find(|from| index <= from.index).map_or(self.history, |from| from.history);
        Revision { history, index }
    }

    /// Returns whether a member belongs to another side, or has been unreachable since a takeover.
    pub fn is_lost(&self, id: u64) -> bool {
        self.takeovers.lost.contains(&id)
    }

    /// Returns whether key rollovers wait for nodes that may still answer with the present keys.
    pub fn rollovers_paused(&self) -> bool {
        !self.takeovers.lost.is_empty() || !self.takeovers.conflicts.is_empty()
    }

    /// Returns whether a caller has the admin role in this state.
    pub fn is_admin(&self, actor: &str, proof: Proof) -> bool {
        self.grant_for(actor, proof).is_ok_and(|grant| grant.role == Role::Admin)
    }

    /// Stops waiting for a node that has rejoined or was removed. A conflict ends with the last node of its side.
    pub(crate) fn forget_lost_node(&mut self, id: u64) {
        if !self.rollovers_paused() {
            return;
        }
        let takeovers = Arc::make_mut(&mut self.takeovers);
        takeovers.lost.remove(&id);
        takeovers.conflicts.retain_mut(|conflict| {
            conflict.nodes.remove(&id);
            !conflict.nodes.is_empty()
        });
    }

    /// Starts a history number above `other` and the current one. Sticky clients keep their regions.
    pub(super) fn raise_history_above(&mut self, other: u32) {
        self.keep_sticky_clients();
        self.history = self.history.max(other).saturating_add(1);
    }

    /// Returns the names of members for messages, separated by commas.
    pub(super) fn member_names(&self, ids: &BTreeSet<u64>) -> String {
        let members = ids.iter().filter_map(|id| self.nodes.get(id));
        members.map(|record| record.name.as_str()).collect::<Vec<_>>().join(", ")
    }

    /// Describes the history number and the lost nodes for the audit trail.
    pub(super) fn describe_side(&self) -> String {
        match self.member_names(&self.takeovers.lost).as_str() {
            "" => format!("history {}, no lost nodes", self.history),
            lost => format!("history {}, lost nodes: {lost}", self.history),
        }
    }
}
