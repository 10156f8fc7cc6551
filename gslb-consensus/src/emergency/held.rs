//! An immutable snapshot of the emergency changes that a node holds.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use gslb_state::State;
use gslb_state::emergency::{EmergencyChange, EmergencyId, EmergencyView};
use gslb_sync::IgnorePoison;

pub(super) type Changes = BTreeMap<EmergencyId, Arc<EmergencyChange>>;

/// The emergency changes that a node holds, including those that were settled recently. A new snapshot is published when
/// a change is added or removed, and when a held or committed change expires.
#[derive(Debug, Default)]
pub struct HeldChanges {
    pub(super) changes: Changes,
    /// The time at which expiries are evaluated, in ms since 1970.
    pub(super) now_ms: u64,
    /// The last committed state that was passed to [`Self::view`], and the result.
    cache: Mutex<Option<(Arc<State>, Arc<EmergencyView>)>>,
}

impl HeldChanges {
    pub(super) fn new(changes: Changes, now_ms: u64) -> Self {
        Self { changes, now_ms, cache: Mutex::default() }
    }

    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    /// Overlays the changes on a committed state.
    ///
    /// Read `committed` after this snapshot. A change is removed only after it is committed, so with the opposite order
    /// it could be missing from both.
    pub fn view(&self, committed: &Arc<State>) -> Arc<EmergencyView> {
        let build = || Arc::new(EmergencyView::new(committed, self.changes.values(), self.now_ms));
        if self.is_empty() && committed.next_emergency_expiry().is_none() {
            return build();
        }
        let mut cache = self.cache.lock().ignore_poison();
        cache.take_if(|(state, _)| !Arc::ptr_eq(state, committed));
        Arc::clone(&cache.get_or_insert_with(|| (Arc::clone(committed), build())).1)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Arc<EmergencyChange>> {
        self.changes.values()
    }
}
