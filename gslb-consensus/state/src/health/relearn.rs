//! Accepts the present response times and errors of a region as normal.

use super::Degradation;
use crate::command::change::{Change, Scope, Sender};
use crate::formats::optional;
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
    /// Whether the command only ends the accepted error rates.
    #[serde(with = "optional")]
    pub clear: bool,
}

/// The last [`Relearn`] of a region in a pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relearned {
    pub at_ms: u64,
    /// The error rate for which the region was shedding traffic, or 0.
    pub errors_per_mille: u16,
}

impl Relearned {
    /// Returns the cluster time at which the error rate is no longer accepted, in ms since 1970.
    pub fn expires_ms(&self) -> u64 {
        self.at_ms + ACCEPTED_MS
    }
}

impl Change for Relearn {
    fn summary(&self, _: Generation) -> String {
        let target = SettingTarget::in_region(&self.region, self.pool.as_ref(), self.app.as_ref());
        if self.clear {
            format!("clear the accepted error rate of {target}")
        } else {
            format!("relearn {target}")
        }
    }

    /// Accepts the region's error rate and response times in the selected pools, and forgets their undone moves.
    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let config = Arc::clone(&state.config);
        let region = &self.region;
        if !config.regions.contains_key(region) {
            refuse!(NotFound, "there is no region {region}");
        }
        if let Some(pool) = &self.pool
            && !config.pool_reaches(pool, region)
        {
            refuse!(NotFound, "there is no pool {pool} with endpoints in region {region}");
        }
        state.check_app_in(self.app.as_ref(), region)?;

        let pools = self.pools(state);
        if self.clear {
            state.clear_accepted_errors(&pools, region);
            return Ok(None);
        }

        let mut endpoints = BTreeSet::new();
        for pool in pools.iter().filter_map(|id| config.pools.get(id)) {
            state.record_relearned(&pool.id, region);
            let in_region = pool.endpoints.iter().filter(|endpoint| endpoint.region == *region);
            endpoints.extend(in_region.map(|endpoint| endpoint.id.clone()));
        }
        state.forget_slowness(&endpoints);

        // An undone move is also recorded for the receiving and the outer pools.
        let related: BTreeSet<PoolId> =
            state.with_alternatives(pools.clone()).iter().map(|pool| pool.id.clone()).collect();
        Arc::make_mut(&mut state.undone_moves).retain(|id, undone| {
            let is_move_to_region = undone.to == *region && pools.contains(id);
            let is_move_from_region = undone.from == *region && related.contains(id);
            !is_move_to_region && !is_move_from_region
        });
        state.settle_ids(Trigger::AvoidanceChanged, &related);
        Ok(None)
    }
}

impl Relearn {
    /// Returns the pools that reach the region, limited to the command's pool and app if it names them.
    fn pools(&self, state: &State) -> BTreeSet<PoolId> {
        let mut pools = BTreeSet::new();
        for id in state.config.pools.keys() {
            let is_selected = self.pool.as_ref().is_none_or(|pool| pool == id)
                && self.app.as_ref().is_none_or(|app| state.apps.owner_of_pool(id) == Some(app));
            if is_selected && state.config.pool_reaches(id, &self.region) {
                pools.insert(id.clone());
            }
        }
        pools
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
        if self.relearned.is_empty() {
            return None;
        }
        let (pool, _) = self.config.endpoint(&endpoint.id)?;
        let relearned = self.relearned.get(&(pool.id.clone(), endpoint.region.clone()))?;
        Some(relearned.at_ms)
    }

    /// Returns the error rate that an operator has accepted for a region in a pool, per mille. Returns 0 if there is
    /// none, or if it has expired.
    pub fn accepted_errors(&self, key: &(PoolId, RegionId)) -> u16 {
        match self.relearned.get(key) {
            Some(last) if self.time_ms < last.expires_ms() => last.errors_per_mille,
            _ => 0,
        }
    }

    /// Stops a region of a pool from shedding traffic, and accepts the error rate that caused it. If the region sheds
    /// no traffic, the rate that is accepted now is renewed.
    fn record_relearned(&mut self, pool: &PoolId, region: &RegionId) {
        let key = (pool.clone(), region.clone());
        let errors_per_mille = match Arc::make_mut(&mut self.error_shares).remove(&key) {
            Some(share) => share.errors_per_mille,
            None => self.accepted_errors(&key),
        };
        let relearned = Relearned { at_ms: self.time_ms, errors_per_mille };
        Arc::make_mut(&mut self.relearned).insert(key, relearned);
    }

    /// Ends the accepted error rates of a region in some pools. The time of each `relearn` stays, because the learned
    /// response times depend on it.
    fn clear_accepted_errors(&mut self, pools: &BTreeSet<PoolId>, region: &RegionId) {
        for pool in pools {
            let key = (pool.clone(), region.clone());
            if self.accepted_errors(&key) > 0
                && let Some(last) = Arc::make_mut(&mut self.relearned).get_mut(&key)
            {
                last.errors_per_mille = 0;
            }
        }
    }

    /// Removes slowness and occasional errors from the votes. Each node does the same with its own verdict.
    fn forget_slowness(&mut self, endpoints: &BTreeSet<EndpointId>) {
        let health = Arc::make_mut(&mut self.health);
        for id in endpoints {
            let Some(votes) = health.votes.get_mut(id) else { continue };
            for vote in votes.values_mut() {
                if vote.degradation().is_some_and(Degradation::is_mild) {
                    vote.degraded = None;
                }
            }
        }
        self.recompute_health(endpoints);
    }
}
