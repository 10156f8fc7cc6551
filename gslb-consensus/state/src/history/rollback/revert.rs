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

    /// Returns the proposal that rolls back an unconfirmed change in this state.
    fn rollback_of(&self, owner: Option<&AppId>, pending: &PendingRollback) -> Proposal {
        let revision = pending.revision;
        let undo = self.rollback_to(RevertTarget::Undo(revision), owner, pending);

        // A later undo of another change stays in effect, unless it removed an object that the rollback needs. In that
        // case, restore the whole previous configuration.
        if self.last_change_by(owner) == revision.index || self.dry_run(&undo).is_ok() {
            return undo;
        }
        let previous = self.applied.of(owner).before(revision);
        self.rollback_to(RevertTarget::At(previous), owner, pending)
    }

    /// Returns a [`Revert`] that is marked as the automatic rollback of `pending`.
    fn rollback_to(
        &self,
        to: RevertTarget,
        owner: Option<&AppId>,
        pending: &PendingRollback,
    ) -> Proposal {
        let revision = pending.revision;
        let within = format_ms(pending.deadline_ms - pending.since_ms);
        let reason = format!("automatic rollback: {revision} was not confirmed within {within}");
        let revert = Revert { to, expect: Some(self.config_index), reason, overrules: false };

        let mut proposal = Proposal::from(Command::Revert(revert));
        proposal.details.rollback = Some(Rollback::Now(revision));
        proposal.details.app = owner.cloned();
        proposal
    }

    /// Refuses a state in which the rollback of another owner would fail, although it was possible in `before`.
    pub(super) fn check_can_roll_back(
        &self,
        before: &Self,
        owner: Option<&AppId>,
        pending: &PendingRollback,
    ) -> Result<(), Reply> {
        let Some(error) = self.first_rollback_error(owner, pending) else { return Ok(()) };
        if before.first_rollback_error(owner, pending).is_some() {
            return Ok(());
        }

        refuse!(
            Conflict,
            "the apply of {} to {} is not confirmed yet, and could not be rolled back after this change ({error}): wait \
             until {} confirms it",
            pending.revision,
            describe_owner(owner),
            pending.actor
        )
    }

    /// Returns the first error of a rollback in this state, or `None` if its configuration would be valid.
    fn first_rollback_error(
        &self,
        owner: Option<&AppId>,
        pending: &PendingRollback,
    ) -> Option<String> {
        let errors = match self.resolved(&self.rollback_of(owner, pending)) {
            Ok(Some(Proposal { command: Command::PutConfig(put), .. })) => {
                check_next(&self.config, &put.config).0
            }
            Err(Reply::Refused { faults, .. }) => faults,
            _ => return None,
        };
        errors.first().map(ToString::to_string)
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

    /// Ends the wait for confirmation after the previous configuration was restored. The owner's endpoints that
    /// received no secret headers before the change receive none again.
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
