//! The leaders in states that are not committed: forecasts and the copies for secondary servers.

use super::Election;
use crate::{Health, State};
use gslb_model::{Endpoint, RegionId};
use std::sync::Arc;

/// Returns whether an endpoint is outside the `lost` region, or no region is lost.
fn survives_loss(endpoint: &Endpoint, lost: Option<&RegionId>) -> bool {
    lost.is_none_or(|region| !endpoint.is_in(region))
}

impl State {
    /// Chooses a leader for each pool that has none outside the `lost` region: its first endpoint outside that region
    /// whose health is up. A pool without such an endpoint stays unchanged. This is for forecasts.
    pub fn assume_leaders(&mut self, lost: Option<&RegionId>) {
        let config = Arc::clone(&self.config);
        for pool in config.pools.values().filter(|pool| pool.expects_one()) {
            if self.leader(pool).is_some_and(|leader| survives_loss(leader, lost)) {
                continue;
            }
            let successor = pool
                .endpoints
                .iter()
                .find(|endpoint| survives_loss(endpoint, lost) && self.health.is_up(&endpoint.id));
            let Some(successor) = successor else { continue };

            self.clear_election(pool);
            let election = Election { passes: true, is_leader: true, since_ms: self.time_ms };
            let health = Health { election, ..Health::new(true, self.time_ms) };
            Arc::make_mut(&mut self.health).agreed.insert(successor.id.clone(), health);
        }
    }
}
