//! Confirms a configuration change, which cancels its automatic rollback.

use super::PendingRollback;
use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::config::changed_objects::{ChangedObject, changed_objects};
use crate::{Command, Generation, Reply, Revision, State};
use gslb_model::limits::REASON_LEN_MAX;
use gslb_model::{AppId, Config, DnsName, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Keeps a change that was applied with `--rollback-after`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfirmConfig {
    pub revision: Revision,
    pub reason: String,
}

impl Change for ConfirmConfig {
    fn summary(&self, _: Generation) -> String {
        format!("confirm {}", self.revision)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        let owner = self.pending(before).and_then(|(owner, _)| owner);
        describe_both(before, after, |state| state.describe_rollback(owner))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if self.reason.len() > REASON_LEN_MAX {
            refuse!(Invalid, "a reason has at most {REASON_LEN_MAX} bytes");
        }

        let revision = self.revision;
        if let Some(owner) = self.pending(state).map(|(owner, _)| owner.cloned()) {
            state.set_pending_rollback(owner.as_ref(), None);
            return Ok(None);
        }

        // The change is not pending, so the rest only selects the refusal.
        if let Some(undo) = state.applied.undone_by(revision) {
            let at = undo.revision;
            let actor = &undo.actor;
            refuse!(
                Conflict,
                "{revision} was rolled back at {at} by {actor}. To apply it again: gslbctl undo {at}"
            );
        }
        let owner = state.applied.at(revision).and_then(|applied| applied.app.as_ref());
        let hint = match state.pending_rollback_of(owner) {
            Some(pending) => format!("the unconfirmed change is {}", pending.revision),
            None => "no rollback is pending".to_owned(),
        };
        refuse!(NotFound, "{revision} does not wait for confirmation: {hint}")
    }
}

impl ConfirmConfig {
    /// Returns the scope of the confirmed change. The scope is empty if `apply` refuses the command anyway.
    pub(crate) fn scope(&self, state: &State) -> Scope {
        Scope::Objects(match self.pending(state) {
            Some((Some(app), _)) => vec![ChangedObject::App(app.clone())],
            Some((None, pending)) => pending.rights.objects(),
            None => Vec::new(),
        })
    }

    /// Returns the owner and the pending rollback of this revision, or `None` if it does not wait for confirmation.
    fn pending<'s>(&self, state: &'s State) -> Option<(Option<&'s AppId>, &'s PendingRollback)> {
        state.pending_rollbacks().find(|(_, pending)| pending.revision == self.revision)
    }
}

impl State {
    /// Returns whether a command confirms a change that only an admin could apply.
    pub(crate) fn confirms_override(&self, command: &Command) -> bool {
        let Command::ConfirmConfig(confirm) = command else { return false };
        confirm.pending(self).is_some_and(|(_, pending)| pending.rights.overrode_safety)
    }
}

/// The rights that a configuration change required. Its confirmation requires the same rights.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Rights {
    zones: BTreeSet<DnsName>,
    regions: BTreeSet<RegionId>,
    /// The path of a changed object that belongs to no zone or region, if any.
    other: Option<String>,
    overrode_safety: bool,
}

impl Rights {
    /// Collects the zones, regions and other objects in which two configurations differ.
    pub(super) fn new(old: &Config, new: &Config, overrode_safety: bool) -> Self {
        let mut rights = Self { overrode_safety, ..Self::default() };
        for object in changed_objects(old, new) {
            match object {
                ChangedObject::Zone(zone) | ChangedObject::Name(_, Some(zone)) => {
                    rights.zones.insert(zone);
                }
                ChangedObject::Region(region) => {
                    rights.regions.insert(region);
                }
                ChangedObject::Endpoints(_, regions) => rights.regions.extend(regions),
                ChangedObject::Name(_, None) | ChangedObject::Other(_) | ChangedObject::App(_) => {
                    rights.other.get_or_insert_with(|| object.path());
                }
            }
        }
        rights
    }

    /// Returns objects whose change requires these rights.
    fn objects(&self) -> Vec<ChangedObject> {
        let other = self.other.iter().cloned().map(ChangedObject::Other);
        let zones = self.zones.iter().cloned().map(ChangedObject::Zone);
        let regions = self.regions.iter().cloned().map(ChangedObject::Region);
        other.chain(zones).chain(regions).collect()
    }
}
