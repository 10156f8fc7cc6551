//! The replicated records about emergency changes: the settled IDs, the dropped changes, and the last changes of each
//! target.

use super::change::Seen;
use super::expiry::SettingExpiry;
use super::{DropCause, EmergencyChange, EmergencyId, EmergencyTarget, Outcome, RequestTag};
use crate::audit::push_newest;
use crate::{AuditEntry, Envelope, OldFeature, Revision, State};
use gslb_model::limits::{EMERGENCY_CHANGES_MAX, EMERGENCY_HELD_MAX, OVERRIDES_MAX};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// Number of settled IDs that the state keeps. A change whose ID was evicted is judged again if a node still holds it.
/// The history of its targets then marks it as superseded.
pub(super) const SETTLED_MAX: usize = 2 * EMERGENCY_HELD_MAX;

/// Number of targets whose last changes the state keeps.
pub(super) const TARGETS_MAX: usize = 2 * OVERRIDES_MAX;

/// The outcomes of the emergency changes that reached the log, in log order.
pub type SettledChanges = VecDeque<(EmergencyId, Outcome)>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Emergencies {
    /// The dropped changes that no operator has acknowledged, oldest first.
    pub dropped: VecDeque<Arc<DroppedChange>>,
    pub(crate) settled: Arc<SettledChanges>,
    pub(crate) targets: Arc<BTreeMap<EmergencyTarget, TargetHistory>>,
    /// The time of the newest entry that was evicted from `targets`, in ms of cluster time.
    pub(super) forgotten_ms: u64,
    /// The origins of the settled changes, in log order.
    audited: Arc<VecDeque<AuditedChange>>,
}

/// The origin of an audited emergency change. The format of an audit record has no fields for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditedChange {
    pub id: EmergencyId,
    /// The time at which the author made the change, in ms since 1970.
    pub made_ms: u64,
    /// The number of the audit record.
    record: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DroppedChange {
    pub change: EmergencyChange,
    pub cause: DropCause,
    /// The explanation for operators.
    pub detail: String,
    /// The time of the drop, in ms of cluster time.
    pub at_ms: u64,
}

/// The last changes of one target. Unlike an override or a weight, the history outlives a clear.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetHistory {
    pub(super) operator: Option<OperatorChange>,
    /// The newest emergency change that was applied or has expired.
    pub(super) emergency: Option<EmergencyId>,
    /// Whether an emergency change wrote the current setting.
    pub(super) is_set_in_emergency: bool,
    /// The end of the current setting, if an emergency change wrote it.
    pub(super) expiry: Option<SettingExpiry>,
    /// The time of the last update of this entry, in ms of cluster time.
    updated_ms: u64,
}

/// An ordinary change of a target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OperatorChange {
    pub(super) revision: Revision,
    at_ms: u64,
    request: RequestTag,
}

impl TargetHistory {
    /// Returns the last ordinary change if it is not among the changes in `seen`.
    pub(super) fn unseen_operator_change(&self, seen: &Seen) -> Option<OperatorChange> {
        // Compare the times too, because revisions from the two sides of a takeover do not show which came first.
        self.operator.filter(|change| {
            (change.revision > seen.revision || change.at_ms > seen.time_ms)
                && !seen.requests.contains(&change.request)
        })
    }
}

impl Emergencies {
    /// Returns the outcome of a change that has reached the log, or `None` for any other change.
    pub fn outcome(&self, id: EmergencyId) -> Option<Outcome> {
        self.settled.iter().rev().find(|(settled, _)| *settled == id).map(|(_, outcome)| *outcome)
    }

    /// Returns the origin of the emergency change that `record` audits, or `None` for any other record.
    pub fn origin_of(&self, record: &AuditEntry) -> Option<&AuditedChange> {
        let found = self.audited.binary_search_by_key(&record.number, |change| change.record);
        self.audited.get(found.ok()?)
    }

    /// Links a change to the audit record with the number `record`.
    pub(super) fn note_audited(&mut self, change: &EmergencyChange, record: u64) {
        let audited = AuditedChange { id: change.id, made_ms: change.made_ms, record };
        push_newest(Arc::make_mut(&mut self.audited), audited, SETTLED_MAX);
    }

    /// Returns the highest ID in these records.
    pub(super) fn newest_id(&self) -> Option<EmergencyId> {
        let of_targets = self.targets.values().filter_map(|history| history.emergency);
        self.settled.iter().map(|(id, _)| *id).chain(of_targets).max()
    }

    pub(super) fn settle(&mut self, id: EmergencyId, outcome: Outcome) {
        let settled = Arc::make_mut(&mut self.settled);
        settled.push_back((id, outcome));
        settled.drain(..settled.len().saturating_sub(SETTLED_MAX));
    }

    /// Adds a warning about a dropped change. Evicts the oldest warning at the limit; the audit trail keeps its record.
    pub(super) fn add_dropped(&mut self, dropped: DroppedChange) {
        self.dropped.retain(|known| known.change.id != dropped.change.id);
        self.dropped.push_back(Arc::new(dropped));
        self.dropped.drain(..self.dropped.len().saturating_sub(EMERGENCY_CHANGES_MAX));
    }

    /// Records the dropped changes that `change` had replaced before their commit as superseded, and ends their warnings.
    /// The leader commits the oldest change first, so a change is judged before its renewal is known.
    pub(super) fn supersede_dropped(&mut self, change: &EmergencyChange) {
        let targets: BTreeSet<EmergencyTarget> = change.targets().into_iter().collect();
        let is_replaced = |dropped: &&Arc<DroppedChange>| {
            dropped.change.id < change.id
                && dropped.at_ms > change.seen.time_ms
                && dropped.change.targets().iter().all(|target| targets.contains(target))
        };
        let replaced: Vec<EmergencyId> =
            self.dropped.iter().filter(is_replaced).map(|dropped| dropped.change.id).collect();
        self.dropped.retain(|dropped| !replaced.contains(&dropped.change.id));
        for (id, outcome) in Arc::make_mut(&mut self.settled) {
            if replaced.contains(id) {
                *outcome = Outcome::Superseded;
            }
        }
    }

    /// Updates the history of several targets, and evicts the oldest entries above the limit.
    pub(super) fn update_targets(
        &mut self,
        targets: Vec<EmergencyTarget>,
        now_ms: u64,
        update: impl Fn(&mut TargetHistory),
    ) {
        let all = Arc::make_mut(&mut self.targets);
        for target in targets {
            let history = all.entry(target).or_default();
            history.updated_ms = now_ms;
            update(history);
        }
        let excess = all.len().saturating_sub(TARGETS_MAX);
        if excess == 0 {
            return;
        }
        let mut by_age: Vec<(u64, EmergencyTarget)> =
            all.iter().map(|(target, history)| (history.updated_ms, target.clone())).collect();
        by_age.sort();
        for (updated_ms, target) in by_age.into_iter().take(excess) {
            all.remove(&target);
            self.forgotten_ms = self.forgotten_ms.max(updated_ms);
        }
    }
}

impl State {
    /// Records the targets of an accepted ordinary command, which was applied to the state `before`.
    pub(crate) fn note_operator_change(&mut self, before: &Self, envelope: &Envelope) {
        if !self.has(OldFeature::EmergencyChanges) {
            return;
        }
        let targets = EmergencyTarget::of_command(&envelope.proposal.command, before);
        if targets.is_empty() {
            return;
        }
        let change = OperatorChange {
            revision: self.revision(),
            at_ms: self.time_ms,
            request: RequestTag::new(envelope.client, envelope.seq),
        };
        Arc::make_mut(&mut self.emergencies).update_targets(targets, change.at_ms, |history| {
            (history.operator, history.is_set_in_emergency) = (Some(change), false);
            history.expiry = None;
        });
    }
}
