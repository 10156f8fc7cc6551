//! Failures during a drain or a drill, such as a restart. They do not make a region await failback, even if the drain
//! ends before the endpoint recovers.

use crate::schedule::Scheduled;
use crate::{EndpointState, OldFeature, State};
use gslb_model::{Endpoint, Pool};

impl State {
    /// Marks the endpoints of a pool that have just failed while they were taken out. Unmarks recovered endpoints.
    pub(crate) fn update_planned_failures(&mut self, _: Scheduled, pool: &Pool) {
        // Any pool can be behind an alias in a pool with manual failback.
        let may_be_nested = !self.active_sites.is_empty() && self.has_nested_names();
        if !may_be_nested && !self.has_manual_failback(&pool.id) {
            return;
        }

        for endpoint in &pool.endpoints {
            let is_marked = self.failed_while_out.contains(&endpoint.id);
            let is_planned = match self.health.agreed.get(&endpoint.id) {
                Some(health) if !health.up && health.since_ms == self.time_ms => {
                    self.is_new_failure_planned(pool, endpoint, is_marked)
                }
                // An earlier failure keeps its classification.
                Some(health) if !health.up => is_marked,
                _ => false,
            };
            if is_planned && !is_marked {
                self.planned_failures_mut().insert(endpoint.id.clone());
            } else if is_marked && !is_planned {
                self.planned_failures_mut().remove(&endpoint.id);
            }
        }
    }

    /// Returns whether an endpoint that has failed in this millisecond was out of service.
    fn is_new_failure_planned(&self, pool: &Pool, endpoint: &Endpoint, is_marked: bool) -> bool {
        let is_taken_out = self.endpoint_state(pool, endpoint).0 > EndpointState::Sick;
        if !self.has(OldFeature::ActiveSites) {
            return is_taken_out;
        }
        // A mark stays, because the failure may have aborted a drill earlier in the same millisecond.
        is_taken_out || is_marked || self.follows_drain(pool, endpoint)
    }
}
