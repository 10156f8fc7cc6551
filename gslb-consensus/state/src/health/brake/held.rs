//! The failures that a mass-failure brake holds back. The decision for each name may overrule the brake with them.

use crate::schedule::Scheduled;
use crate::{OldFeature, State};
use gslb_model::{EndpointId, Pool};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldFailure {
    /// The earliest time at which a failure counts as simultaneous with this one, in ms of cluster time.
    pub window_start_ms: u64,
    pub is_confirmed: bool,
}

owned_table! {
    pub struct HeldFailures(BTreeMap<EndpointId, HeldFailure>);
}

impl State {
    /// Returns the held failures that snapshots and the feed contain.
    pub(crate) fn stored_held(&self) -> Arc<HeldFailures> {
        if self.has(OldFeature::HeldInFeed) { Arc::clone(&self.held) } else { Arc::default() }
    }

    /// Computes the failures that a pool's brake holds back now. The result is empty unless the pool is frozen.
    fn held_in(&self, pool: &Pool) -> BTreeMap<EndpointId, HeldFailure> {
        let mut held = BTreeMap::new();
        let Some(frozen_ms) = self.brakes.since(&pool.id) else { return held };

        let window_start_ms = frozen_ms.saturating_sub(self.window_ms(pool));
        for id in self.held_by_brake(&pool.id) {
            let failure = HeldFailure { window_start_ms, is_confirmed: self.is_confirmed(id) };
            held.insert(id.clone(), failure);
        }
        held
    }

    /// Updates the held failures of a pool after its votes or its brake have changed.
    pub(crate) fn update_held(&mut self, _: Scheduled, pool: &Pool) {
        let held_now = self.held_in(pool);
        for endpoint in &pool.endpoints {
            let id = &endpoint.id;
            let failure = held_now.get(id);
            // Compare first, because a mutable access copies the shared table.
            if failure == self.held.get(id) {
                continue;
            }
            let table = &mut Arc::make_mut(&mut self.held).0;
            match failure {
                Some(failure) => table.insert(id.clone(), *failure),
                None => table.remove(id),
            };
        }
    }

    /// Recomputes the held failures of all pools. The table keeps its address if nothing has changed.
    pub(crate) fn update_all_held(&mut self, _: Scheduled) {
        let frozen = self.brakes.pools.keys().filter_map(|id| self.config.pools.get(id));
        let now = HeldFailures(frozen.flat_map(|pool| self.held_in(pool)).collect());
        if now != *self.held {
            self.held = Arc::new(now);
        }
    }
}
