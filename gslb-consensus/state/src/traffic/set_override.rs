//! Sets an override: drain, force up, force down.

use super::{ClearOverride, Override, OverrideKind, OverrideTarget};
use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::{Command, Generation, Reply, State};
use gslb_model::limits::{OVERRIDE_MS_MAX, OVERRIDES_MAX, REASON_LEN_MAX};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetOverride {
    pub target: OverrideTarget,
    pub kind: OverrideKind,
    pub reason: String,
    /// Duration of the override, in ms of cluster time. `None` if it lasts until cleared.
    pub for_ms: Option<u64>,
}

impl Change for SetOverride {
    fn summary(&self, _: Generation) -> String {
        format!("{} {}", self.kind, self.target)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_override(&self.target))
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        self.check(state)?;
        let new = Override::new(self.kind, &self.reason, self.for_ms, state, by);
        state.add_override(&self.target, new)?;
        Ok(None)
    }
}

impl SetOverride {
    pub(crate) fn scope(&self, state: &State) -> Scope {
        self.target.scope(state)
    }

    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        Some(before.override_command(&self.target))
    }

    /// Shortens the override by `passed_ms` so that it keeps its original expiry. If it has expired, returns a command
    /// that clears it.
    pub(crate) fn later_by(mut self, passed_ms: u64) -> Command {
        self.for_ms = self.for_ms.map(|ms| ms.saturating_sub(passed_ms));
        if self.for_ms == Some(0) {
            let clear = ClearOverride { target: self.target, reason: String::new() };
            return Command::ClearOverride(clear);
        }
        Command::SetOverride(self)
    }

    fn check(&self, state: &State) -> Result<(), Reply> {
        self.target.check(&state.config)?;
        check_reason_and_duration(&self.reason, self.for_ms)?;
        if state.overrides.len() >= OVERRIDES_MAX && !state.overrides.contains_key(&self.target) {
            refuse!(Limit, "there are {OVERRIDES_MAX} overrides already");
        }
        Ok(())
    }
}

/// Refuses an override whose reason is blank or too long, or whose duration is 0 or too long.
pub(super) fn check_reason_and_duration(reason: &str, for_ms: Option<u64>) -> Result<(), Reply> {
    if reason.trim().is_empty() || reason.len() > REASON_LEN_MAX {
        refuse!(
            Invalid,
            "an override needs a reason of 1 to {REASON_LEN_MAX} bytes: --reason \"...\""
        );
    }
    if for_ms.is_some_and(|ms| ms == 0 || ms > OVERRIDE_MS_MAX) {
        refuse!(Invalid, "an override lasts at most 72h; use --permanent for one without an end");
    }
    Ok(())
}
