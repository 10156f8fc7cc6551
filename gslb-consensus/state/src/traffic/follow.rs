//! State that is derived from traffic settings, recomputed after each command.
//!
//! ```text
//! command --> weights, overrides, configuration --+--> regions that await manual failback
//!             health, drills --------------------+--> slow starts of recovered regions
//! ```

use crate::command::change::Scope;
use crate::{Command, Feature, State, SwitchCause};
use gslb_model::Pool;
use std::sync::Arc;

impl State {
    /// Updates the derived state after `command` was applied to the state `before`.
    pub(crate) fn reconcile_after_command(&mut self, before: &Self, command: &Command) {
        if !command.moves_traffic() {
            return;
        }
        match command {
            Command::PutConfig(_) if Arc::ptr_eq(&before.config, &self.config) => {}
            Command::PutConfig(_) => self.reconcile_pools(&Scope::Cluster),
            other => self.reconcile_pools(&other.scope(before)),
        }
    }

    /// Updates the derived state of the pools in the scope `touched`.
    pub(crate) fn reconcile_pools(&mut self, touched: &Scope) {
        // Before format generation 13, recompute every pool, as older members do. Recomputing only the touched pools
        // should give the same result, but any difference would make the members diverge.
        let touched =
            if !self.has(Feature::ScopedReconciliation) { &Scope::Cluster } else { touched };
        let config = Arc::clone(&self.config);
        self.prune_slow_starts();
        self.reconcile_each(&touched.pools(&config));
    }

    pub(crate) fn reconcile_each(&mut self, pools: &[&Arc<Pool>]) {
        for pool in pools {
            self.release_needed(pool);
            self.update_failback_by_policies(pool);
            self.update_election(pool);
            self.update_slow_starts(pool);
        }
        self.update_active_sites(pools.iter().map(|pool| &pool.id), SwitchCause::Configuration);
    }

    /// Returns whether the derived state is fully up to date, which must be true after every command.
    pub fn is_up_to_date(&self) -> bool {
        let mut all = self.clone();
        all.reconcile_pools(&Scope::Cluster);
        all.awaiting_failback == self.awaiting_failback
            && all.active_sites == self.active_sites
            && all.slow_starts == self.slow_starts
    }
}
