//! State that is derived from traffic settings, recomputed after each command.
//!
//! ```text
//! command --> weights, overrides, configuration --+--> regions that wait for an operator after a failover
//!             health, drills --------------------+--> slow starts of regions that came back
//! ```

use crate::command::change::Scope;
use crate::{Command, Generation, State};
use std::sync::Arc;

impl State {
    /// Brings up to date what follows from a command that was just carried out on the state `before`.
    pub(crate) fn follow_command(&mut self, before: &Self, command: &Command) {
        if !command.moves_traffic() {
            return;
        }
        match command {
            Command::PutConfig(_) if Arc::ptr_eq(&before.config, &self.config) => {}
            Command::PutConfig(_) => self.follow(&Scope::Cluster),
            other => self.follow(&other.scope(before)),
        }
    }

    /// Brings up to date what follows for the pools that a change touched.
    pub(crate) fn follow(&mut self, touched: &Scope) {
        // Versions before looked at every pool. That comes to the same, and is not left to hope.
        let touched =
            if self.generation < Generation::THIRTEENTH { &Scope::Cluster } else { touched };
        let config = Arc::clone(&self.config);
        self.forget_lost_starts();
        for pool in touched.pools(&config) {
            self.leave_by_policies(pool);
            self.follow_starts(pool);
        }
    }

    /// Whether nothing is left to bring up to date, as it must be after each command.
    pub fn is_up_to_date(&self) -> bool {
        let mut all = self.clone();
        all.follow(&Scope::Cluster);
        all.awaiting_failback == self.awaiting_failback && all.slow_starts == self.slow_starts
    }
}
