//! Starts and ends the wait for the confirmation of a configuration.

use super::confirm::Rights;
use crate::audit::cluster_action;
use crate::command::change::or_none;
use crate::{AuditEntry, Command, Proposal, Reply, Revision, State};
use gslb_model::document::units::format_ms;
use gslb_model::limits::{ROLLBACK_MS_MAX, ROLLBACK_MS_MIN};
use gslb_model::{AppId, EndpointId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The part that a configuration change plays in an automatic rollback.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rollback {
    /// The change is rolled back unless it is confirmed within this many ms.
    After(u64),
    /// The change rolls back the unconfirmed change of this revision. No safety rule, capacity or budget applies.
    Now(Revision),
}

impl Rollback {
    /// Returns the flag that the audit trail shows, if any.
    pub(crate) fn flag(self) -> Option<String> {
        match self {
            Self::After(ms) => Some(format!("--rollback-after {}", format_ms(ms))),
            Self::Now(_) => None,
        }
    }
}

/// A configuration change that is rolled back unless it is confirmed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingRollback {
    pub revision: Revision,
    /// The user who applied the change.
    pub actor: String,
    /// The time of the change and of its rollback, in cluster time (ms since 1970).
    pub since_ms: u64,
    pub deadline_ms: u64,
    pub(super) rights: Rights,
    /// The endpoints that received no secret headers before the change. The rollback must not approve them.
    pub(super) secrets_withheld: Arc<BTreeSet<EndpointId>>,
}

impl Proposal {
    /// Returns whether this proposal rolls back a change that waits for confirmation.
    pub fn is_rollback(&self) -> bool {
        matches!(self.details.rollback, Some(Rollback::Now(_)))
    }

    /// Returns whether this proposal cannot be applied while another change waits for confirmation.
    pub fn must_await_confirmation(&self) -> bool {
        matches!(&self.command, Command::PutConfig(put) if put.past.is_none())
            || matches!(self.details.rollback, Some(Rollback::After(_)))
    }
}

impl State {
    /// Returns the unconfirmed change of an app, or of the main file for `None`.
    pub fn pending_rollback_of(&self, owner: Option<&AppId>) -> Option<&PendingRollback> {
        match owner {
            Some(app) => self.apps.rollbacks.get(app).map(AsRef::as_ref),
            None => self.pending_rollback.as_deref(),
        }
    }

    /// Returns all unconfirmed changes with their owners.
    pub fn pending_rollbacks(&self) -> impl Iterator<Item = (Option<&AppId>, &PendingRollback)> {
        let apps = self.apps.rollbacks.iter().map(|(app, pending)| (Some(app), &**pending));
        self.pending_rollback.iter().map(|pending| (None, &**pending)).chain(apps)
    }

    /// Replaces the unconfirmed change of an owner, and returns the previous one.
    pub fn set_pending_rollback(
        &mut self,
        owner: Option<&AppId>,
        pending: Option<Arc<PendingRollback>>,
    ) -> Option<Arc<PendingRollback>> {
        match (owner, pending) {
            (None, pending) => std::mem::replace(&mut self.pending_rollback, pending),
            (Some(app), Some(pending)) => {
                Arc::make_mut(&mut self.apps).rollbacks.insert(app.clone(), pending)
            }
            (Some(app), None) => Arc::make_mut(&mut self.apps).rollbacks.remove(app),
        }
    }

    /// Refuses a proposal that conflicts with its owner's unconfirmed change, or has an invalid deadline.
    pub fn check_rollback(&self, proposal: &Proposal) -> Result<(), Reply> {
        let owner = proposal.app();
        let unconfirmed = self.pending_rollback_of(owner).map(|pending| pending.revision);
        match proposal.details.rollback {
            Some(Rollback::After(ms)) if !(ROLLBACK_MS_MIN..=ROLLBACK_MS_MAX).contains(&ms) => {
                let min = format_ms(ROLLBACK_MS_MIN);
                let given = format_ms(ms);
                let hours = ROLLBACK_MS_MAX / 3_600_000;
                refuse!(Invalid, "--rollback-after takes {min} to {hours}h, not {given}");
            }
            Some(Rollback::Now(revision)) if unconfirmed != Some(revision) => {
                refuse!(
                    Conflict,
                    "{revision} was just confirmed or rolled back: see gslbctl history"
                );
            }
            _ if proposal.must_await_confirmation() => self.check_confirmed(owner),
            _ => Ok(()),
        }
    }

    /// Refuses a change while its owner has an unconfirmed change.
    pub(crate) fn check_confirmed(&self, owner: Option<&AppId>) -> Result<(), Reply> {
        match self.pending_rollback_of(owner) {
            Some(PendingRollback { revision, actor, deadline_ms, .. }) => refuse!(
                Conflict,
                "the apply of {revision} (by {actor}) is rolled back at {deadline_ms} ms unless it is confirmed. \
                 First keep it (gslbctl confirm {revision}) or undo it (gslbctl undo {revision})"
            ),
            None => Ok(()),
        }
    }

    /// Updates the pending rollback after a configuration was applied. `before` is the state before that command.
    /// Refuses a configuration that the rollback of another owner could not be applied to.
    pub(crate) fn update_rollback(
        &mut self,
        before: &Self,
        proposal: &Proposal,
        actor: &str,
    ) -> Result<(), Reply> {
        let owner = proposal.app();
        if proposal.is_rollback() {
            self.finish_rollback(owner);
            return Ok(());
        }
        if Arc::ptr_eq(&before.config, &self.config) {
            return Ok(());
        }

        if let Some(Rollback::After(ms)) = proposal.details.rollback {
            let pending = PendingRollback {
                revision: self.revision(),
                actor: actor.to_owned(),
                since_ms: self.time_ms,
                deadline_ms: self.time_ms.saturating_add(ms),
                rights: Rights::new(&before.config, &self.config, proposal.needs_admin()),
                secrets_withheld: Arc::clone(&before.secrets_withheld),
            };
            self.set_pending_rollback(owner, Some(Arc::new(pending)));
        } else if self.has_replaced_pending_change(before, owner) {
            self.cancel_rollback(owner, "the change was replaced");
        }

        for (other, pending) in self.pending_rollbacks() {
            if other != owner {
                self.check_can_roll_back(before, other, pending)?;
            }
        }
        Ok(())
    }

    /// Returns whether an object of the unconfirmed change differs from its version in `before`.
    fn has_replaced_pending_change(&self, before: &Self, owner: Option<&AppId>) -> bool {
        let Some(pending) = self.pending_rollback_of(owner) else { return false };
        let Some(applied) = self.applied.at(pending.revision) else { return false };
        let Ok(record) = applied.undo_record() else { return false };

        let mut groups = record.changes.all().into_iter();
        groups.any(|objects| objects.differing(&before.config, &self.config).first().is_some())
    }

    /// Drops an owner's pending rollback, if any, and adds the reason to the audit trail.
    pub(crate) fn cancel_rollback(&mut self, owner: Option<&AppId>, reason: &str) {
        let before = self.describe_rollback(owner);
        if let Some(pending) = self.set_pending_rollback(owner, None) {
            let change = format!("the rollback of {} is cancelled: {reason}", pending.revision);
            self.audit_action(AuditEntry { app: owner.cloned(), ..cluster_action(change, before) });
        }
    }

    /// Describes an owner's pending rollback for the audit trail.
    pub(super) fn describe_rollback(&self, owner: Option<&AppId>) -> String {
        or_none(self.pending_rollback_of(owner).map(|pending| {
            format!("rollback of {} at {} ms", pending.revision, pending.deadline_ms)
        }))
    }

    /// Returns the next deadline of a pending rollback that cluster time has not reached.
    pub(crate) fn next_rollback_ms(&self) -> Option<u64> {
        let deadlines = self.pending_rollbacks().map(|(_, pending)| pending.deadline_ms);
        deadlines.filter(|at_ms| *at_ms > self.time_ms).min()
    }
}
