//! Applies probe results that the mass-failure brake has frozen.

use super::Brake;
use crate::OldFeature;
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

    /// Describes whether the pool is frozen before and after the command, for the audit log.
    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| self.describe_brake(state))
    }

    /// Accepts the votes of a pool that is frozen, or is down with unconfirmed failures. Refuses any other pool.
    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let config = Arc::clone(&state.config);
        let id = &self.pool;
        let Some(pool) = config.pools.get(id) else { refuse!(NotFound, "there is no pool {id}") };
        if state.brakes.since(id).is_none() && !state.is_down_unconfirmed(pool) {
            refuse!(NotFound, "the verdicts of pool {id} are not frozen: see gslbctl health");
        }

        if pool.monitor.is_none() {
            return Ok(None);
        }

        state.accept_votes(pool);
        if state.has(OldFeature::CompleteSchedule) {
            state.settle(Trigger::HealthCommitted, [pool]);
            state.settle(Trigger::FailuresKnown, [pool]);
        } else {
            state.settle(Trigger::BrakeAcceptedBefore20, [pool]);
        }
        Ok(None)
    }
}

impl AcceptBrake {
    /// Returns the scope of the command: the app that owns the pool, or otherwise the whole cluster.
    pub(crate) fn scope(&self, state: &State) -> Scope {
        if state.has(OldFeature::AppSettings)
            && let Some(app) = state.apps.owner_of_pool(&self.pool)
        {
            return Scope::Objects(vec![ChangedObject::App(app.clone())]);
        }
        Scope::Cluster
    }

    /// Describes whether the pool's health is frozen in `state`.
    fn describe_brake(&self, state: &State) -> String {
        match state.brakes.since(&self.pool) {
            Some(at) => worded!(
                state.generation,
                "health check results frozen since {at} ms",
                "verdicts frozen since {at} ms"
            ),
            None => worded!(state.generation, "health check results applied", "verdicts followed"),
        }
    }
}

impl State {
    /// Commits the health that a pool's votes give, and suspends its mass-failure brake for `BRAKE_ACCEPTED_MS`.
    pub(super) fn accept_votes(&mut self, pool: &Pool) {
        let now_ms = self.time_ms;
        let brakes = self.brakes_mut();
        let since_ms = brakes.get(&pool.id).map_or(now_ms, |brake| brake.since_ms);
        let brake = Brake { since_ms, accepted_ms: Some(now_ms), ends_ms: None };
        brakes.insert(pool.id.clone(), brake);

        // Accepted failures count as real, so no name may keep them in its answers as unconfirmed.
        self.commit_health(self.voted_changes(pool));
        for endpoint in &pool.endpoints {
            self.set_unconfirmed(&endpoint.id, None);
        }

        // Forget the pool's recent failures, so that the mass-failure brake cannot revert them if it engages again.
        let recent_failures = self.recent_failures_mut();
        for endpoint in &pool.endpoints {
            recent_failures.remove(&endpoint.id);
        }
    }
}
