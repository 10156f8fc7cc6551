//! Applies probe results that the mass-failure brake has frozen.

use super::Brake;
use crate::Feature;
use crate::command::change::Scope;
use crate::command::change::{Change, Sender, describe_both};
use crate::config::ChangedObject;
use crate::schedule::Trigger;
use crate::{Generation, Reply, State};
use gslb_model::{Pool, PoolId};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptBrake {
    pub pool: PoolId,
    pub reason: String,
}

impl Change for AcceptBrake {
    fn summary(&self, generation: Generation) -> String {
        let pool = &self.pool;
        worded!(
            generation,
            "accept health check results of pool {pool}",
            "accept the verdicts of pool {pool}"
        )
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        let describe = |state: &State| match state.brakes.since(&self.pool) {
            Some(at) => worded!(
                state.generation,
                "health check results frozen since {at} ms",
                "verdicts frozen since {at} ms"
            ),
            None => worded!(state.generation, "health check results applied", "verdicts followed"),
        };
        describe_both(before, after, describe)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let (config, id) = (Arc::clone(&state.config), &self.pool);
        let Some(pool) = config.pools.get(id) else { refuse!(NotFound, "there is no pool {id}") };
        if state.brakes.since(id).is_none() && !state.is_down_unconfirmed(pool) {
            refuse!(NotFound, "the verdicts of pool {id} are not frozen: see gslbctl health");
        }
        if pool.monitor.is_some() {
            state.accept_votes(pool);
            state.settle(Trigger::BrakeAccepted, [pool]);
        }
        Ok(None)
    }
}

impl AcceptBrake {
    pub(crate) fn scope(&self, state: &State) -> Scope {
        let app = state.apps.owner_of_pool(&self.pool).filter(|_| state.has(Feature::AppSettings));
        app.map_or(Scope::Cluster, |app| Scope::Objects(vec![ChangedObject::App(app.clone())]))
    }
}

impl State {
    /// Applies the votes for a pool and suspends its mass-failure brake for a while.
    pub(super) fn accept_votes(&mut self, pool: &Pool) {
        let now_ms = self.time_ms;
        let brakes = self.brakes_mut();
        let since_ms = brakes.get(&pool.id).map_or(now_ms, |brake| brake.since_ms);
        let brake = Brake { since_ms, accepted_ms: Some(now_ms), ends_ms: None };
        brakes.insert(pool.id.clone(), brake);
        self.commit_health(self.voted_changes(pool));
        pool.endpoints.iter().for_each(|it| self.set_unconfirmed(&it.id, None));
        // Forget the pool's recent failures, so that the mass-failure brake cannot revert them if it engages again.
        let fallen = self.recent_failures_mut();
        for endpoint in &pool.endpoints {
            fallen.remove(&endpoint.id);
        }
    }
}
