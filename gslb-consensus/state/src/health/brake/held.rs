//! The failures that a mass-failure brake holds back. The decision for each name may overrule the brake with them.

use crate::schedule::Scheduled;
use crate::{Feature, State};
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
        if self.has(Feature::HeldInFeed) { Arc::clone(&self.held) } else { Arc::default() }
    }

    fn held_in<'s>(
        &'s self,
        pool: &Pool,
    ) -> impl Iterator<Item = (EndpointId, HeldFailure)> + use<'s> {
        let start =
            self.brakes.since(&pool.id).map(|at_ms| at_ms.saturating_sub(self.window_ms(pool)));
        self.held_by_brake(&pool.id).into_iter().filter_map(move |id| {
            Some((
                id.clone(),
                HeldFailure { window_start_ms: start?, is_confirmed: self.is_confirmed(id) },
            ))
        })
    }

    /// Updates the held failures of a pool after its votes or its brake have changed.
    pub(crate) fn update_held(&mut self, _: Scheduled, pool: &Pool) {
        let now = BTreeMap::from_iter(self.held_in(pool));
        for id in pool.endpoints.iter().map(|it| &it.id) {
            match now.get(id) {
                same if same == self.held.get(id) => None,
                Some(failure) => Arc::make_mut(&mut self.held).0.insert(id.clone(), *failure),
                None => Arc::make_mut(&mut self.held).0.remove(id),
            };
        }
    }

    pub(crate) fn update_all_held(&mut self, _: Scheduled) {
        let frozen = self.brakes.pools.keys().filter_map(|id| self.config.pools.get(id));
        let now = HeldFailures(frozen.flat_map(|pool| self.held_in(pool)).collect());
        if now != *self.held {
            self.held = Arc::new(now);
        }
    }
}
