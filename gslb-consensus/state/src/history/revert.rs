//! Undoes one applied configuration, or restores an earlier one.

use super::AppliedConfig;
use super::reverse_delta::UndoRecord;
use crate::Generation;
use crate::command::PutConfig;
use crate::command::change::{Change, Scope, Sender};
use crate::{Command, Proposal, RefusalCode, Reply, Revision, State};
use gslb_model::{AppId, Config};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RevertTarget {
    /// The current state without the change made at this revision.
    Undo(Revision),
    /// The whole configuration as it was at this revision.
    At(Revision),
}

impl fmt::Display for RevertTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Undo(revision) => write!(f, "undo {revision}"),
            Self::At(revision) => write!(f, "apply --from-revision {revision}"),
        }
    }
}

/// Undoes an earlier change, or replaces the configuration with an earlier one from the history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revert {
    pub to: RevertTarget,
    /// If set, the command is refused unless the configuration last changed at this log index.
    pub expect: Option<u64>,
    /// The reason for the audit trail. Empty if none was given.
    pub reason: String,
    /// Whether to bypass safety rules. This requires the admin role and a reason.
    pub overrules: bool,
}

impl Change for Revert {
    fn summary(&self, _: Generation) -> String {
        self.to.to_string()
    }

    fn apply(&self, _: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        refuse!(Invalid, "a configuration that is staged or from the history is put by itself")
    }
}

impl Revert {
    pub(crate) fn scope(&self, _: &State) -> Scope {
        // Return an empty scope. A valid revert is first resolved to another command, which has its own scope. Only an
        // invalid revert gets here, and it is refused anyway.
        Scope::Regions(Vec::new())
    }
}

impl State {
    /// Returns whether a [`Revert`] restores a configuration, as opposed to undoing a weight or an override.
    pub fn is_config_rollback(&self, revert: &Revert) -> bool {
        !matches!(revert.to, RevertTarget::Undo(revision) if self.inverses.at(revision).is_some())
    }

    /// Resolves a [`Revert`] to the proposal that it stands for in this state.
    pub(crate) fn resolve_revert(
        &self,
        revert: &Revert,
        owner: Option<&AppId>,
    ) -> Result<Proposal, Reply> {
        if let RevertTarget::Undo(revision) = revert.to
            && let Some(inverse) = self.inverses.at(revision)
        {
            return self.resolve_inverse(inverse, revert);
        }

        let view = self.view_of(owner);
        let config = match revert.to {
            RevertTarget::Undo(revision) => view.config_without(revision)?,
            RevertTarget::At(revision) => match view.config_at(revision) {
                Ok(config) => config,
                Err(reason) => refuse!(NotFound, reason),
            },
        };

        let Revert { to, expect, reason, overrules } = revert.clone();
        let put = PutConfig {
            expect,
            reason,
            overrules,
            past: Some(to),
            ..PutConfig::new(Arc::new(config))
        };
        Ok(Command::PutConfig(put).into())
    }

    /// Returns the current configuration with the objects changed at `revision` reset to their previous values.
    fn config_without(&self, revision: Revision) -> Result<Config, Reply> {
        let Some(applied) = self.applied.at(revision) else {
            refuse!(NotFound, "{revision} cannot be undone: gslbctl history lists what can");
        };
        if applied.is_adoption {
            refuse!(
                Conflict,
                "{revision} moved objects to another owner: move them back with gslbctl apply --adopt"
            );
        }
        if let Some(undo) = self.applied.undone_by(revision) {
            refuse!(
                Conflict,
                "{revision} was undone already, at {} by {}",
                undo.revision,
                undo.actor
            );
        }

        let record = applied.undo_record().map_err(unreadable)?;
        let mut past = self.walked_back_to(revision).map_err(unreadable)?;
        self.check_untouched(revision, &record, &past)?;

        // Go back one more step, and take only the objects of this change from there.
        record.revert(&mut past).map_err(unreadable)?;
        let mut next = (*self.config).clone();
        for objects in record.changes.all() {
            objects.copy(&past, &mut next);
        }
        Ok(next)
    }

    /// Refuses an undo if any of its objects has changed since, and names the later change. `then` is the configuration
    /// that was applied at `revision`.
    fn check_untouched(
        &self,
        revision: Revision,
        record: &UndoRecord,
        then: &Config,
    ) -> Result<(), Reply> {
        for objects in record.changes.all() {
            let changed = objects.differing(then, &self.config);
            let Some(path) = changed.first() else { continue };

            let newest = self.applied.after(revision).find(|later| {
                later.undo_record().is_ok_and(|record| record.changes.touch(&changed))
            });
            let by = match newest {
                Some(later) => describe_obstacle(later, self.applied.before(revision)),
                None => String::new(),
            };
            refuse!(Conflict, "{revision} cannot be undone alone: {path} was changed since{by}");
        }
        Ok(())
    }
}

/// Returns the end of a refusal, which names the `later` change that prevents an undo and the two alternatives.
/// `before` is the revision that preceded the change to be undone.
fn describe_obstacle(later: &AppliedConfig, before: Revision) -> String {
    let AppliedConfig { revision: at, actor, reason, app, .. } = later;
    let reason = if reason.is_empty() { String::new() } else { format!(": {reason}") };
    let app = app.as_ref().map_or_else(String::new, |app| format!(" --app {app}"));
    format!(
        " at {at} by {actor}{reason}. Undo that first (gslbctl undo {at}), or restore the whole \
         configuration as it was before (gslbctl apply --from-revision {before}{app})"
    )
}

/// Returns the refusal for a history entry that cannot be read or reverted.
fn unreadable(reason: String) -> Reply {
    Reply::refused(RefusalCode::Invalid, reason)
}
