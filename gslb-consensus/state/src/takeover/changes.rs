//! Records the changes that must not be lost silently, and finds those that another side lacks.
//!
//! These are the changes of operators, DNS updates and key steps. A side repeats its automatic commands by itself if
//! they are still needed. Each change is identified by the hash of its audit record, which covers all earlier records.
//! A side that has a change therefore has all earlier changes too.

use super::Side;
use super::record::Fork;
use crate::audit::push_newest;
use crate::emergency::EmergencyId;
use crate::{Caller, Command, Envelope, OldFeature, Revision, State};
use gslb_model::limits::{DISCARDED_LISTS_MAX, RECENT_CHANGES_MAX};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

/// The start of the hash of a change's audit record.
pub(super) type ChangeMark = [u8; 8];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeRecord {
    pub revision: Revision,
    /// Time of the change, in ms of cluster time.
    pub at_ms: u64,
    pub actor: String,
    /// The description from the audit record.
    pub change: String,
    pub reason: String,
    mark: ChangeMark,
    /// The ID, if this is an emergency change. Each side that holds such a change commits it by itself.
    emergency: Option<EmergencyId>,
}

/// The newest changes. Empty below format generation 15.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecentChanges {
    /// Number of all changes, including those that were evicted.
    count: u64,
    /// The newest changes, oldest first.
    newest: VecDeque<Arc<ChangeRecord>>,
}

/// The changes that a node gave up when it rejoined the chosen side.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiscardedChanges {
    pub node: u64,
    pub node_name: String,
    /// Path of the backup file on that node which holds the discarded state.
    pub file: String,
    /// Revision of the discarded state.
    pub revision: Revision,
    /// Time of the rejoin, in ms of cluster time.
    pub at_ms: u64,
    /// The newest discarded changes, oldest first. In the replicated state, a change is listed only for the first node
    /// that reported it.
    pub changes: Vec<ChangeRecord>,
    /// An upper bound for the number of older discarded changes, which are not listed.
    pub omitted: u64,
}

impl RecentChanges {
    pub(super) fn marks(&self) -> impl Iterator<Item = ChangeMark> {
        self.newest.iter().map(|change| change.mark)
    }

    /// Describes the fork of a takeover from this state.
    pub(super) fn fork_at(&self, committed_index: u64) -> Fork {
        let tail = self.newest.iter().filter(|change| change.revision.index > committed_index);
        let tail: Vec<ChangeMark> = tail.map(|change| change.mark).collect();
        let is_whole_tail = tail.len() < self.newest.len();
        let committed_changes = if is_whole_tail { self.count - tail.len() as u64 } else { 0 };
        Fork { committed_index, committed_changes, tail }
    }
}

/// Returns whether a command follows from the state and from observations, so that any side repeats it when needed.
/// A command that is not listed counts as a change.
fn is_automatic(envelope: &Envelope) -> bool {
    let by_operator = envelope.caller.as_ref().is_some_and(Caller::is_operator);
    match &envelope.proposal.command {
        Command::NoteConflict(_) | Command::RecordFailovers(_) => true,
        Command::Rejoin(rejoin) => rejoin.discarded.is_none(),
        // Every node renews its certificate by itself.
        Command::GrantCertificate(_) => true,
        Command::StartDrill(start) => start.due.is_some(),
        // Autopilot replaces a silent voter, which remains a member.
        Command::SetDesiredRole(set) => !by_operator && set.replaced_by.is_some(),
        Command::PutNode(_)
        | Command::SetSite(_)
        | Command::SetContinent(_)
        | Command::SetLoadShedding(_)
        | Command::SkipSchedule(_) => !by_operator,
        _ => !by_operator && envelope.proposal.is_rollback(),
    }
}

impl State {
    /// Records the command that was just audited, unless it is automatic.
    pub(crate) fn note_change(&mut self, envelope: &Envelope) {
        if self.has(OldFeature::Takeover) && !is_automatic(envelope) {
            self.note_audited_change(None);
        }
    }

    /// Records the change in the newest audit record.
    pub(crate) fn note_audited_change(&mut self, emergency: Option<EmergencyId>) {
        let Some(entry) = self.audit.entries.back() else { return };
        let record = ChangeRecord {
            revision: entry.revision(),
            at_ms: entry.at_ms,
            actor: entry.actor.clone(),
            change: entry.change.clone(),
            reason: entry.reason.clone(),
            mark: entry.hash.first_chunk().copied().unwrap_or_default(),
            emergency,
        };
        let changes = Arc::make_mut(&mut self.changes);
        changes.count += 1;
        push_newest(&mut changes.newest, Arc::new(record), RECENT_CHANGES_MAX);
    }

    /// Returns the changes of this state that the side `other` lacks. `node` is the ID of this node, and `file` is the
    /// path of the backup in which it has saved this state.
    pub fn discarded_changes(&self, node: u64, other: &Side, file: String) -> DiscardedChanges {
        let (changes, omitted) = self.changes_missing_from(other);
        let node_name = self.nodes.get(&node).map(|record| record.name.clone()).unwrap_or_default();
        let (revision, at_ms) = (self.revision(), self.time_ms);
        DiscardedChanges { node, node_name, file, revision, at_ms, changes, omitted }
    }

    /// Returns the newest changes that `other` lacks, oldest first, and an upper bound for the number of older ones.
    pub(super) fn changes_missing_from(&self, other: &Side) -> (Vec<ChangeRecord>, u64) {
        let common_len = self.lineage().common_len(&other.lineage());
        let forks = [&self.takeovers.records, &other.takeovers]
            .map(|takeovers| takeovers.get(common_len).map(|takeover| &takeover.fork));
        // Without a takeover between them, the logs may have diverged at any entry.
        let unknown = Fork::default();
        let fork = forks.into_iter().flatten().min_by_key(|fork| fork.committed_index);
        let fork = fork.unwrap_or(&unknown);
        // Older generations do not record their changes, so every log entry after the fork may be one.
        if !self.has(OldFeature::Takeover) {
            return (Vec::new(), self.index.saturating_sub(fork.committed_index));
        }
        let tails = other.takeovers.iter().flat_map(|takeover| &takeover.fork.tail);
        let held: BTreeSet<&ChangeMark> = tails.chain(&other.changes).collect();
        // Up to the fork, a log entry is either the committed one, or was never committed and so never confirmed.
        let is_missing = |change: &&Arc<ChangeRecord>| {
            change.revision.index > fork.committed_index && !held.contains(&change.mark)
        };
        let RecentChanges { count, newest } = &*self.changes;
        let missing = newest.iter().rev().take_while(is_missing);
        let mut missing: Vec<ChangeRecord> = missing.map(|one| ChangeRecord::clone(one)).collect();
        missing.reverse();
        let evicted = count - newest.len() as u64;
        let reaches_evicted = missing.len() == newest.len();
        missing.retain(|change| change.emergency.is_none_or(|id| !other.emergencies.contains(&id)));
        (missing, if reaches_evicted { evicted.saturating_sub(fork.committed_changes) } else { 0 })
    }

    /// Adds a list of discarded changes, unless the state already has that list.
    pub(super) fn list_discarded(&mut self, mut list: DiscardedChanges) {
        let lists = &mut Arc::make_mut(&mut self.takeovers).discarded;
        if lists.iter().any(|known| (known.node, known.revision) == (list.node, list.revision)) {
            return;
        }
        if lists.len() >= DISCARDED_LISTS_MAX {
            lists.remove(0);
        }
        let listed = lists.iter().flat_map(|known| &known.changes);
        let listed: BTreeSet<ChangeMark> = listed.map(|change| change.mark).collect();
        list.changes.retain(|change| !listed.contains(&change.mark));
        lists.push(list);
    }
}
