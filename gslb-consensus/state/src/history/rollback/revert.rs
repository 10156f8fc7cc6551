//! Rolls back a change that was not confirmed.

use super::Rollback;
use crate::history::{Revert, RevertTarget};
use crate::{Command, Proposal, State};
use gslb_model::Config;
use gslb_model::document::units::format_ms;
use std::sync::Arc;

impl State {
    /// Returns whether cluster time has reached the deadline of a pending rollback.
    pub fn is_rollback_due(&self) -> bool {
        self.pending_rollback.as_ref().is_some_and(|pending| pending.deadline_ms <= self.time_ms)
    }

    /// Returns the proposal that rolls back the unconfirmed change, or `None` if no rollback is due.
    pub fn due_rollback(&self) -> Option<Proposal> {
        let pending = self.pending_rollback.as_ref().filter(|_| self.is_rollback_due())?;
        let (revision, within) =
            (pending.revision, format_ms(pending.deadline_ms - pending.since_ms));
        let propose = |to| {
            let reason =
                format!("automatic rollback: {revision} was not confirmed within {within}");
            let expect = Some(self.config_index);
            let revert = Revert { to, expect, reason, overrules: false };
            let mut proposal = Proposal::from(Command::Revert(revert));
            proposal.details.rollback = Some(Rollback::Now(revision));
            proposal
        };
        let undo = propose(RevertTarget::Undo(revision));
        // A later undo of another change stays in effect, unless it removed an object that the rollback needs. In that
        // case, restore the whole previous configuration.
        if self.config_index == revision.index || self.dry_run(&undo).is_ok() {
            return Some(undo);
        }
        Some(propose(RevertTarget::At(self.applied.before(revision))))
    }

    /// Rebases the runtime weights on the weights that `next` declares. A changed declared weight normally ends the
    /// runtime weight, but a rollback must not end a weight that an operator has set in the meantime.
    pub fn keep_weights_under(&mut self, next: &Config) {
        let weights = Arc::make_mut(&mut self.weights);
        let in_pools = weights.pools.iter_mut().map(|((_, region), runtime)| (region, runtime));
        for (region, runtime) in weights.regions.iter_mut().chain(in_pools) {
            if let Some(region) = next.regions.get(region) {
                runtime.declared = region.weight;
            }
        }
    }

    /// Ends the wait for confirmation after the previous configuration was restored.
    pub(super) fn finish_rollback(&mut self) {
        let Some(pending) = self.pending_rollback.take() else { return };
        for endpoint in pending.secrets_withheld.iter() {
            if self.config.endpoint(endpoint).is_some() {
                Arc::make_mut(&mut self.secrets_withheld).insert(endpoint.clone());
            }
        }
    }
}
