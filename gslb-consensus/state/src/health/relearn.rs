//! Accepts the present response times and errors of a region as normal.

use super::Degradation;
use crate::command::change::{Change, Scope, Sender};
use crate::schedule::Trigger;
use crate::settings::SettingTarget;
use crate::{Generation, Reply, State};
use gslb_model::{AppId, Endpoint, EndpointId, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The time for which an error rate stays accepted. It would hide the next bad release if it stayed for good.
const ACCEPTED_MS: u64 = 86_400_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relearn {
    pub region: RegionId,
    pub pool: Option<PoolId>,
    pub app: Option<AppId>,
    pub reason: String,
}

/// The last [`Relearn`] of a region in a pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relearned {
    pub at_ms: u64,
    /// The error rate for which the region was shedding traffic, or 0.
    pub errors_per_mille: u16,
}

impl Change for Relearn {
    fn summary(&self, _: Generation) -> String {
        format!(
            "relearn {}",
            SettingTarget::in_region(&self.region, self.pool.as_ref(), self.app.as_ref())
        )
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let (config, region) = (Arc::clone(&state.config), &self.region);
        if !config.regions.contains_key(region) {
            refuse!(NotFound, "there is no region {region}");
        }
        if let Some(pool) = self.pool.as_ref().filter(|it| !config.pool_reaches(it, region)) {
            refuse!(NotFound, "there is no pool {pool} with endpoints in region {region}");
        }
        state.check_app_in(self.app.as_ref(), region)?;
        let (pools, mut slow) = (self.pools(state), BTreeSet::new());
        for pool in pools.iter().filter_map(|id| config.pools.get(id)) {
            let key = (pool.id.clone(), region.clone());
            let shed = Arc::make_mut(&mut state.error_shares).remove(&key);
            let errors_per_mille =
                shed.map_or(state.accepted_errors(&key), |it| it.errors_per_mille);
            Arc::make_mut(&mut state.relearned)
                .insert(key, Relearned { at_ms: state.time_ms, errors_per_mille });
            slow.extend(
                pool.endpoints.iter().filter(|it| it.region == *region).map(|it| it.id.clone()),
            );
        }
        state.forget_slowness(&slow);
        // An undone move is also recorded for the receiving and the outer pools.
        let related = BTreeSet::from_iter(
            state.with_alternatives(pools.clone()).into_iter().map(|it| it.id.clone()),
        );
        let is_own = |id: &PoolId, to: &RegionId| to == region && pools.contains(id);
        Arc::make_mut(&mut state.undone_moves)
            .retain(|id, it| !(is_own(id, &it.to) || (it.from == *region && related.contains(id))));
        state.settle_ids(Trigger::AvoidanceChanged, &related);
        Ok(None)
    }
}

impl Relearn {
    fn pools(&self, state: &State) -> BTreeSet<PoolId> {
        let is_selected = |id: &&PoolId| {
            self.pool.as_ref().is_none_or(|it| it == *id)
                && self.app.as_ref().is_none_or(|app| state.apps.owner_of_pool(id) == Some(app))
                && state.config.pool_reaches(id, &self.region)
        };
        state.config.pools.keys().filter(is_selected).cloned().collect()
    }

    pub(crate) fn scope(&self, state: &State) -> Scope {
        match (&self.pool, &self.app) {
            (None, Some(app)) => state.scope_of_app(app, &self.region),
            (pool, _) => Scope::Within(self.region.clone(), pool.clone()),
        }
    }
}

impl State {
    /// Returns the time from which the nodes have learned an endpoint's response times again.
    pub fn relearned_ms(&self, endpoint: &Endpoint) -> Option<u64> {
        let (pool, _) =
            self.relearned.keys().next().and_then(|_| self.config.endpoint(&endpoint.id))?;
        Some(self.relearned.get(&(pool.id.clone(), endpoint.region.clone()))?.at_ms)
    }

    /// Returns the error rate that an operator has accepted for a region in a pool, per mille.
    pub fn accepted_errors(&self, key: &(PoolId, RegionId)) -> u16 {
        let current = self.relearned.get(key).filter(|it| self.time_ms < it.at_ms + ACCEPTED_MS);
        current.map_or(0, |it| it.errors_per_mille)
    }

    /// Removes slowness and occasional errors from the votes. Each node does the same with its own verdict.
    fn forget_slowness(&mut self, endpoints: &BTreeSet<EndpointId>) {
        let health = Arc::make_mut(&mut self.health);
        for id in endpoints {
            for vote in health.votes.get_mut(id).into_iter().flat_map(|it| it.values_mut()) {
                vote.degraded.take_if(|it| Degradation::is_mild(*it));
            }
        }
        self.recompute_health(endpoints);
    }
}
