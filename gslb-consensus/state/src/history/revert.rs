//! Undoes one applied configuration, or restores an earlier one.

use super::back::{Back, weight_told};
use crate::Generation;
use crate::audit::own_act;
use crate::command::PutConfig;
use crate::command::change::{Change, NONE, Scope, Sender};
use crate::traffic::weights::Weighed;
use crate::{
    AuditEntry, Command, Override, OverrideTarget, Proposal, RefusalCode, Reply, Revision,
    RuntimeWeight, State,
};
use gslb_model::Config;
use gslb_model::limits::OVERRIDES_MAX;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Past {
    /// The current state without the change made at this revision.
    Undo(Revision),
    /// The whole configuration as it was at this revision.
    At(Revision),
}

impl fmt::Display for Past {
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
    pub to: Past,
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

    fn before_and_after(&self, _: &State, _: &State) -> (String, String) {
        Default::default()
    }

    fn apply(&self, _: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        refuse!(Invalid, "a configuration that is staged or from the history is put by itself")
    }
}

impl Revert {
    pub(crate) fn scope(&self, _: &State) -> Scope {
        // A revert that is not resolved to another command is refused by its own check, so its scope is empty.
        Scope::Regions(Vec::new())
    }
}

impl State {
    /// Returns whether a [`Revert`] restores a configuration, as opposed to undoing a weight or an override.
    pub fn is_config_rollback(&self, revert: &Revert) -> bool {
        !matches!(revert.to, Past::Undo(revision) if self.inverses.at(revision).is_some())
    }

    /// Resolves a [`Revert`] to the proposal that it stands for in this state.
    pub(crate) fn reverted(&self, revert: &Revert) -> Result<Proposal, Reply> {
        if let Past::Undo(revision) = revert.to
            && let Some(inverse) = self.inverses.at(revision)
        {
            return self.undone(inverse, revert);
        }
        let config = match revert.to {
            Past::Undo(revision) => self.without(revision)?,
            Past::At(revision) => match self.config_at(revision) {
                Ok(config) => config,
                Err(why) => refuse!(NotFound, why),
            },
        };
        let Revert { to, expect, reason, overrules } = revert.clone();
        let (config, past) = (Arc::new(config), Some(to));
        let put = PutConfig { config, expect, reason, overrules, past, prepared: None };
        Ok(Command::PutConfig(put).into())
    }

    /// Returns the current configuration with the objects changed at `revision` reset to their previous values.
    fn without(&self, revision: Revision) -> Result<Config, Reply> {
        let unreadable = |why| Reply::refused(RefusalCode::Invalid, why);
        let Some(applied) = self.applied.at(revision) else {
            refuse!(NotFound, "{revision} cannot be undone: gslbctl history lists what can");
        };
        if let Some(by) = self.applied.undone_by(revision) {
            let (at, actor) = (by.revision, &by.actor);
            refuse!(Conflict, "{revision} was undone already, at {at} by {actor}");
        }
        let back = applied.back().map_err(unreadable)?;
        let then = self.walked_back_to(revision).map_err(unreadable)?;
        self.check_untouched(revision, &back, &then)?;
        let (mut before, mut next) = (then, (*self.config).clone());
        back.step(&mut before).map_err(unreadable)?;
        back.changes.all().into_iter().for_each(|objects| objects.copy(&before, &mut next));
        Ok(next)
    }

    /// Refuses an undo if any of its objects has changed since, and names the later change.
    fn check_untouched(&self, revision: Revision, back: &Back, then: &Config) -> Result<(), Reply> {
        for objects in back.changes.all() {
            let others = objects.differing(then, &self.config);
            let Some(path) = others.first() else { continue };
            let mut later = self.applied.after(revision);
            let by = later.find(|of| of.back().is_ok_and(|back| back.changes.touch(&others)));
            let by = by.map_or_else(String::new, |by| {
                let why = if by.reason.is_empty() { String::new() } else { format!(": {}", by.reason) };
                let (at, actor, before) = (by.revision, &by.actor, self.applied.before(revision));
                format!(" at {at} by {actor}{why}. Undo that first (gslbctl undo {at}), or restore the whole \
                     configuration as it was before (gslbctl apply --from-revision {before})")
            });
            refuse!(Conflict, "{revision} cannot be undone alone: {path} was changed since{by}");
        }
        Ok(())
    }

    /// When a configuration is undone, restores the overrides and weights that it dropped, unless they have been set
    /// again.
    pub(crate) fn give_back_ended(&mut self, past: Option<Past>) {
        let Some(Past::Undo(revision)) = past else { return };
        let Some(applied) = self.applied.at(revision) else { return };
        let (Ok(back), at_ms) = (applied.back(), applied.at_ms) else { return };
        for (target, of) in back.ended.overrides {
            self.give_back_override(target, of, at_ms);
        }
        for (key, (weight, is_dial)) in back.ended.weights {
            self.give_back_weight(key, weight, is_dial);
        }
    }

    /// Restores a runtime weight if the configured weight is the same as when it was set.
    fn give_back_weight(&mut self, key: Weighed, of: RuntimeWeight, is_dial: bool) {
        let (pool, region) = &key;
        let is_same = self.config.regions.get(region).is_some_and(|now| now.weight == of.declared);
        let exists = pool.as_ref().is_none_or(|pool| self.config.pool_reaches(pool, region));
        if !is_same || !exists || self.weights.get(&key).is_some() {
            return;
        }
        let change = format!("{} is back in effect", weight_told(&key, of.weight));
        let after = format!("weight {}", of.weight);
        self.tell_act(AuditEntry { after, ..own_act(change, NONE.to_owned()) });
        let of = RuntimeWeight { changed: self.revision(), ..of };
        let weights = Arc::make_mut(&mut self.weights);
        weights.dials.extend(is_dial.then(|| key.clone()));
        weights.put(key, Some(of));
    }

    /// Restores an override for the duration that remained at `ended_ms`.
    fn give_back_override(&mut self, target: OverrideTarget, of: Override, ended_ms: u64) {
        let is_free = !self.overrides.contains_key(&target) && self.overrides.len() < OVERRIDES_MAX;
        if !is_free || !target.exists(&self.config) {
            return;
        }
        let left = |ends_ms: u64| self.time_ms.saturating_add(ends_ms.saturating_sub(ended_ms));
        let (expires_ms, changed) = (of.expires_ms.map(left), self.revision());
        let change = format!("{} {target} is back in effect", of.kind);
        Arc::make_mut(&mut self.overrides)
            .insert(target.clone(), Override { expires_ms, changed, ..of });
        let after = self.override_told(&target);
        self.tell_act(AuditEntry { after, ..own_act(change, NONE.to_owned()) });
    }
}
