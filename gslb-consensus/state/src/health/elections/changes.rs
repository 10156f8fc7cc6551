//! The leader after a change of the configuration, and in the check before that change.

use crate::State;
use gslb_model::{Config, differing};
use std::sync::Arc;

impl State {
    /// Starts or ends the elections of the pools that differ from those of the configuration `old`.
    pub(crate) fn reconcile_elections(&mut self, old: &Config) {
        let config = Arc::clone(&self.config);
        for id in differing(&old.pools, &config.pools) {
            let Some(pool) = config.pools.get(id) else { continue };
            if pool.expects_one() {
                let endpoints = pool.endpoints.iter().map(|endpoint| endpoint.id.clone()).collect();
                self.recompute_health(&endpoints);
            } else {
                self.clear_election(pool);
            }
        }
    }
}
