//! Inverse commands for changes other than configurations, such as weights, overrides, rules, schedules and users.

use super::revert::{Revert, RevertTarget};
use crate::command::RestoreOverrides;
use crate::formats::{Encoding, extensible, oldest};
use crate::tsig::KEY_ACTOR;
use crate::{ChunkBytes, Command, OldFeature, Proposal, Reply, Revision, State, UnknownFormat};
use gslb_model::AppId;
use gslb_model::limits::{
    INVERSES_MAX, REASON_LEN_MAX, UPDATE_INVERSE_BYTES_MAX, UPDATE_INVERSES_MAX,
};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inverse {
    pub revision: Revision,
    pub at_ms: u64,
    pub actor: String,
    pub change: String,
    /// Description of the affected object after the change.
    after: String,
    /// The encoded command that restores the previous state: its kind, then its body.
    command: ChunkBytes,
}

/// The inverses of the most recent changes, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inverses(VecDeque<Arc<Inverse>>);

impl Inverses {
    /// Iterates over the inverses, oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Inverse> {
        self.0.iter().map(AsRef::as_ref)
    }

    pub fn at(&self, revision: Revision) -> Option<&Inverse> {
        self.iter().find(|entry| entry.revision == revision)
    }

    /// Adds an inverse. Inverses of DNS updates have a separate limit, because these updates can be very frequent. They
    /// never evict the inverses of operators' changes.
    fn push(&mut self, inverse: Inverse) {
        let is_update = inverse.is_dns_update();
        let limit = if is_update { UPDATE_INVERSES_MAX } else { INVERSES_MAX };
        let is_alike = |entry: &Arc<Inverse>| entry.is_dns_update() == is_update;
        if self.0.iter().filter(|entry| is_alike(entry)).count() >= limit
            && let Some(oldest) = self.0.iter().position(is_alike)
        {
            self.0.remove(oldest);
        }
        self.0.push_back(Arc::new(inverse));
    }
}

impl Inverse {
    /// Returns whether the change can steer clients elsewhere, unlike a DNS update or a new user.
    pub fn moves_traffic(&self) -> bool {
        self.command().is_ok_and(|command| command.rules().moves_traffic)
    }

    fn is_dns_update(&self) -> bool {
        self.actor.starts_with(KEY_ACTOR)
    }

    /// Decodes the command that restores the previous state.
    fn command(&self) -> Result<Command, UnknownFormat> {
        let (encoding, mut bytes) = Encoding::detect(self.command.as_slice());
        if encoding == Encoding::Extensible {
            return extensible::take(&mut bytes);
        }

        let Some((kind, body)) = bytes.split_first_chunk::<2>() else {
            return Err(UnknownFormat { message: "what undoes a change ends early".to_owned() });
        };
        Command::read(u16::from_le_bytes(*kind), body)
    }
}

impl State {
    /// Records the command that undoes `proposal`, if the proposal can be undone. `before` is the state before the
    /// proposal was applied. A DNS update beyond [`UPDATE_INVERSE_BYTES_MAX`] gets no inverse.
    pub(crate) fn record_inverse(&mut self, before: &Self, proposal: &Proposal, actor: &str) {
        // Record nothing before format generation 13, because older members do not record inverses and would diverge.
        if !self.has(OldFeature::Undo) {
            return;
        }

        let undo = match RestoreOverrides::undoing(&proposal.command, before, self) {
            Some(restore) => Some(Command::RestoreOverrides(restore)),
            None => proposal.command.inverse(before),
        };
        let Some(undo) = undo else { return };

        let (_, after) = proposal.command.before_and_after(before, self);
        let bytes = oldest(&undo, |command, bytes| {
            bytes.extend(command.kind().to_le_bytes());
            command.write(bytes)
        });
        let inverse = Inverse {
            revision: self.revision(),
            at_ms: self.time_ms,
            actor: actor.to_owned(),
            change: proposal.summary_in(self.generation),
            after,
            command: bytes.as_slice().into(),
        };

        if inverse.is_dns_update() && bytes.len() + inverse.after.len() > UPDATE_INVERSE_BYTES_MAX {
            return;
        }
        Arc::make_mut(&mut self.inverses).push(inverse);
    }

    /// Returns whether a recent change set or cleared a weight or an override, and did nothing else.
    pub fn is_traffic_change(&self, revision: Revision) -> bool {
        let undo = self.inverses.at(revision).and_then(|inverse| inverse.command().ok());
        matches!(
            undo,
            Some(
                Command::SetWeight(_)
                    | Command::ShiftPool(_)
                    | Command::SplitPool(_)
                    | Command::SetOverride(_)
                    | Command::ClearOverride(_)
                    | Command::OverrideAddresses(_)
                    | Command::RestoreOverrides(_)
            )
        )
    }

    /// Returns the app to which a change that can be undone was confined, if any.
    pub fn app_of_change(&self, inverse: &Inverse) -> Option<AppId> {
        self.app_of(&inverse.command().ok()?)
    }

    /// Returns whether a change that can be undone concerns some pool of `app`.
    pub fn change_reaches_app(&self, inverse: &Inverse, app: &AppId) -> bool {
        let Ok(command) = inverse.command() else { return false };
        let pools = self.scope_in_apps(&command).pools(&self.config);
        pools.iter().any(|pool| self.apps.owner_of_pool(&pool.id) == Some(app))
    }

    /// Returns whether a command undoes a change other than a configuration.
    pub fn undoes_one_change(&self, command: &Command) -> bool {
        let Command::Revert(Revert { to: RevertTarget::Undo(revision), .. }) = command else {
            return false;
        };
        self.inverses.at(*revision).is_some()
    }

    /// Returns the proposal that undoes a change. Refuses if the object has changed again since.
    pub(super) fn resolve_inverse(
        &self,
        inverse: &Inverse,
        revert: &Revert,
    ) -> Result<Proposal, Reply> {
        let command = self.undoing(inverse)?;
        let Revert { reason, overrules, .. } = revert.clone();
        if reason.len() > REASON_LEN_MAX {
            refuse!(Invalid, "a reason has at most {REASON_LEN_MAX} bytes");
        }

        let command = match command {
            Command::RestoreOverrides(_) => command,
            other => RestoreOverrides::upgrade(other, self, &inverse.actor)?,
        };
        Ok(Proposal { override_safety: overrules.then_some(reason), ..Proposal::from(command) })
    }

    /// Returns whether a weight or an override has expired, or has been changed since, so that it cannot be undone.
    pub fn has_ended(&self, inverse: &Inverse) -> bool {
        self.is_traffic_change(inverse.revision) && self.undoing(inverse).is_err()
    }

    /// Returns the command that undoes a change at the current time. Refuses if the stored command is unreadable, if
    /// the object has changed since, or if the command would have no effect any more.
    fn undoing(&self, inverse: &Inverse) -> Result<Command, Reply> {
        let command = match inverse.command() {
            Ok(Command::RestoreOverrides(all)) => Command::RestoreOverrides(all.in_state(self)),
            Ok(command) => command.later_by(self.time_ms.saturating_sub(inverse.at_ms)),
            Err(error) => refuse!(Invalid, error.to_string()),
        };

        let (now, _) = command.change().before_and_after(self, self);
        let has_changed = match &command {
            Command::RestoreOverrides(undo) => undo.conflicts_with(self),
            _ => now != inverse.after,
        };
        let Inverse { revision, change, after, .. } = inverse;
        if has_changed {
            refuse!(
                Conflict,
                "{revision} ({change}) was changed since, or undone: it is now {now}, not {after}"
            );
        }

        let is_over = match &command {
            Command::RestoreOverrides(undo) => undo.is_empty(),
            Command::ClearOverride(clear) => !self.overrides.contains_key(&clear.target),
            _ => false,
        };
        if is_over {
            refuse!(
                NotFound,
                self.generation,
                "what {revision} ({change}) cleared would have expired by now",
                "what {revision} ({change}) ended would be over by now"
            );
        }
        Ok(command)
    }
}
