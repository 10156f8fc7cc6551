//! Rolls back a change that was not confirmed.

use super::{PendingRollback, Rollback};
use crate::history::{Revert, RevertTarget};
use crate::{Command, Proposal, Reply, State};
use gslb_model::apps::describe_owner;
use gslb_model::check::check_next;
use gslb_model::document::units::format_ms;
use gslb_model::{AppId, Config};
use std::sync::Arc;

impl State {
    /// Returns whether cluster time has reached the deadline of a pending rollback.
    pub fn is_rollback_due(&self) -> bool {
        self.pending_rollbacks().any(|(_, pending)| pending.deadline_ms <= self.time_ms)
    }

    /// Returns the proposals that roll back the unconfirmed changes whose deadline has passed.
    pub fn due_rollbacks(&self) -> Vec<Proposal> {
        let due =
            self.pending_rollbacks().filter(|(_, pending)| pending.deadline_ms <= self.time_ms);
        due.map(|(owner, pending)| self.rollback_of(owner, pending)).collect()
    }

    fn rollback_of(&self, owner: Option<&AppId>, pending: &PendingRollback) -> Proposal {
        let (revision, within) =
            (pending.revision, format_ms(pending.deadline_ms - pending.since_ms));
        let propose = |to| {
            let reason =
                format!("automatic rollback: {revision} was not confirmed within {within}");
            let expect = Some(self.config_index);
            let revert = Revert { to, expect, reason, overrules: false };
            let mut proposal = Proposal::from(Command::Revert(revert));
            proposal.details.rollback = Some(Rollback::Now(revision));
            proposal.details.app = owner.cloned();
            proposal
        };
        let undo = propose(RevertTarget::Undo(revision));
        // A later undo of another change stays in effect, unless it removed an object that the rollback needs. In that
        // case, restore the whole previous configuration.
        if self.last_change_by(owner) == revision.index || self.dry_run(&undo).is_ok() {
            return undo;
        }
        propose(RevertTarget::At(self.applied.of(owner).before(revision)))
    }

    /// Refuses a state in which the rollback of another owner would fail, although it was possible in `before`.
    pub(super) fn check_can_roll_back(
        &self,
        before: &Self,
        owner: Option<&AppId>,
        pending: &PendingRollback,
    ) -> Result<(), Reply> {
        let errors = |state: &Self| match state.resolved(&state.rollback_of(owner, pending)) {
            Ok(Some(Proposal { command: Command::PutConfig(put), .. })) => {
                check_next(&state.config, &put.config).0
            }
            Err(Reply::Refused { faults, .. }) => faults,
            _ => Vec::new(),
        };
        let Some(error) = errors(self).into_iter().next().filter(|_| errors(before).is_empty())
        else {
            return Ok(());
        };
        refuse!(
            Conflict,
            "the apply of {} to {} is not confirmed yet, and could not be rolled back after this change ({error}): wait \
             until {} confirms it",
            pending.revision,
            describe_owner(owner),
            pending.actor
        )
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
    pub(super) fn finish_rollback(&mut self, owner: Option<&AppId>) {
        let Some(pending) = self.set_pending_rollback(owner, None) else { return };
        for endpoint in pending.secrets_withheld.iter() {
            let pool = self.config.endpoint(endpoint).map(|(pool, _)| &pool.id);
            if pool.is_some_and(|pool| self.apps.owner_of_pool(pool) == owner) {
                Arc::make_mut(&mut self.secrets_withheld).insert(endpoint.clone());
            }
        }
    }
}
