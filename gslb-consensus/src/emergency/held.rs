//! An immutable snapshot of the emergency changes that a node holds.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

use gslb_state::State;
use gslb_state::emergency::{EmergencyChange, EmergencyId, EmergencyView};
use gslb_state::served::LocalChanges;
use gslb_state::traffic::LocalFailover;

/// Difference between two clocks above which the time of a change is corrected, in ms. A smaller difference cannot be
/// told apart from the delay of a message.
pub(super) const SKEW_MS_MAX: u64 = 5_000;

pub(super) type Changes = BTreeMap<EmergencyId, Arc<EmergencyChange>>;

/// The emergency changes that a node holds, including those that were settled recently. A new snapshot is published when
/// a change is added or removed, and when a held or committed change or a force-up expires.
#[derive(Debug, Default)]
pub struct HeldChanges {
    pub(super) changes: Changes,
    /// The time at which expiries are evaluated, in ms since 1970.
    pub(crate) now_ms: u64,
    /// The failovers that this node or others have made without a quorum.
    pub(crate) failovers: Vec<LocalFailover>,
    pub(crate) local: Arc<LocalChanges>,
    /// The last committed state that was passed to [`Self::view`], and the result.
    cache: Mutex<Option<(Arc<State>, Arc<EmergencyView>)>>,
}

impl HeldChanges {
    /// Returns a snapshot with other changes.
    pub(super) fn with(&self, changes: Changes, now_ms: u64) -> Self {
        let (failovers, local) = (self.failovers.clone(), Arc::clone(&self.local));
        Self { changes, failovers, local, now_ms, cache: Mutex::default() }
    }

    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    /// Overlays the changes on a committed state.
    ///
    /// Read `committed` after this snapshot. A change is removed only after it is committed, so with the opposite order
    /// it could be missing from both.
    pub fn view(&self, committed: &Arc<State>) -> Arc<EmergencyView> {
        let build = || {
            Arc::new(
                EmergencyView::new(committed, self.changes.values(), self.now_ms)
                    .with_local(&self.failovers, &self.local),
            )
        };
        if self.is_empty()
            && self.failovers.is_empty()
            && self.local.is_empty()
            && committed.next_local_expiry().is_none()
        {
            return build();
        }
        let mut cache = self.cache.lock();
        cache.take_if(|(state, _)| !Arc::ptr_eq(state, committed));
        Arc::clone(&cache.get_or_insert_with(|| (Arc::clone(committed), build())).1)
    }

    /// Returns whether the snapshot must be replaced at `now_ms`, because a change has expired, a slow start has
    /// advanced, or the clock was set back.
    pub(super) fn is_outdated(&self, committed: &Arc<State>, now_ms: u64) -> bool {
        let expiries = self.iter().filter_map(|change| change.expires_ms());
        let mut updates = expiries.chain(self.view(committed).next_update_ms(self.now_ms));
        self.set_back_ms(now_ms) > 0 || updates.any(|at_ms| self.now_ms < at_ms && at_ms <= now_ms)
    }

    /// Returns the changes for a snapshot at `now_ms`. If the clock was set back, their times move with it, so that an
    /// expired change stays expired.
    pub(super) fn changes_at(&self, now_ms: u64) -> Changes {
        let (mut changes, set_back_ms) = (self.changes.clone(), self.set_back_ms(now_ms));
        for change in changes.values_mut() {
            let mut made_ms = change.made_ms.saturating_sub(set_back_ms);
            // The clock may also have been set back while the node was stopped.
            if made_ms > now_ms.saturating_add(SKEW_MS_MAX) {
                made_ms = now_ms;
            }
            if made_ms != change.made_ms {
                Arc::make_mut(change).made_ms = made_ms;
            }
        }
        changes
    }

    /// Returns how far `now_ms` lies before this snapshot, or 0 if that is at most [`SKEW_MS_MAX`].
    fn set_back_ms(&self, now_ms: u64) -> u64 {
        self.now_ms.checked_sub(now_ms).filter(|ms| *ms > SKEW_MS_MAX).unwrap_or(0)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Arc<EmergencyChange>> {
        self.changes.values()
    }
}
