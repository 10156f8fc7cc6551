//! A proposed command, with its precondition and its override of safety rules.

use super::change::{Change, Sender};
use super::{Command, PutConfig};
use crate::history::{RevertTarget, Rollback};
use crate::safety::Risk;
use crate::{ApplyDetails, Generation, OldFeature, Reply, Revision, State};
use gslb_model::AppId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    pub command: Command,
    /// A precondition on the weight, override or safety rule that the command affects. It identifies the last change to
    /// that object that the sender saw. The command is refused if the object has changed since. Changes to other
    /// objects do not conflict.
    pub expect: Option<LastChange>,
    /// The admin's reason for making the change although a drill or a safety rule forbids it.
    pub override_safety: Option<String>,
    /// The accepted risks, and data that is committed together with a new configuration.
    pub details: ApplyDetails,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LastChange {
    NotSet,
    At(Revision),
}

impl From<Option<Revision>> for LastChange {
    fn from(at: Option<Revision>) -> Self {
        at.map_or(Self::NotSet, Self::At)
    }
}

impl std::fmt::Display for LastChange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::NotSet => f.write_str("is not set"),
            Self::At(revision) => write!(f, "last changed at {revision}"),
        }
    }
}

impl From<Command> for Proposal {
    fn from(command: Command) -> Self {
        Self { command, expect: None, override_safety: None, details: ApplyDetails::default() }
    }
}

impl From<&Command> for Proposal {
    fn from(command: &Command) -> Self {
        command.clone().into()
    }
}

impl From<&Self> for Proposal {
    fn from(proposal: &Self) -> Self {
        proposal.clone()
    }
}

impl Proposal {
    pub fn is_known_in(&self, generation: Generation) -> bool {
        // Most clusters have the newest generation, and finding the kind of a large configuration takes time.
        generation == Generation::NEWEST || generation >= self.command.generation()
    }

    /// Returns the app whose objects a configuration change replaces.
    pub fn app(&self) -> Option<&AppId> {
        match &self.command {
            Command::PutConfig(put) if put.ownership.is_some() => put.app(),
            _ => self.details.app.as_ref(),
        }
    }

    pub fn summary(&self) -> String {
        self.summary_in(Generation::NEWEST)
    }

    /// Returns a short description, worded as the given format generation requires. Replicated texts must be identical
    /// on all members.
    pub(crate) fn summary_in(&self, generation: Generation) -> String {
        self.with_flags(self.command.summary_in(generation), generation)
    }

    /// Appends the flags of this proposal to the description of its command.
    pub(crate) fn with_flags(&self, mut change: String, generation: Generation) -> String {
        let flags = self.details.flags();
        if !flags.is_empty() {
            change = format!("{change}, with {}", flags.join(" "));
        }
        if self.override_safety.is_some() { overriding(generation, &change) } else { change }
    }

    pub fn reason(&self) -> &str {
        self.override_safety.as_deref().unwrap_or_else(|| self.command.reason())
    }

    /// Returns the reason followed by the accepted risks, for formats that have no field for these.
    pub(crate) fn reason_with_flags(&self) -> String {
        let flags = self.details.flags().join(" ");
        let suffix = if flags.is_empty() { flags } else { format!(" (with {flags})") };
        format!("{}{suffix}", self.command.reason())
    }

    /// Returns whether the proposal bypasses the checks for drills, safety rules and capacities.
    pub fn overrides_safety(&self) -> bool {
        self.is_rollback() || self.has_safety_override()
    }

    /// Returns whether the sender passed `--override-safety`, which requires the admin role.
    pub(crate) fn has_safety_override(&self) -> bool {
        self.override_safety.is_some()
            || match &self.command {
                Command::PutConfig(put) => put.overrules,
                Command::PutStaged(put) => put.overrules,
                Command::Revert(revert) => revert.overrules,
                _ => false,
            }
    }

    /// Marks a command as exempt from the cost budget for large changes. Only an admin may do this. A command that has
    /// no budget is returned unchanged.
    ///
    /// # Errors
    /// Fails if the command has no reason.
    pub fn overriding_budget(mut self) -> Result<Self, Reply> {
        match self.command.budgeted_reason() {
            Some(reason) if reason.trim().is_empty() => {
                refuse!(Invalid, "--override-safety needs a reason: --reason \"...\"")
            }
            Some(reason) => self.override_safety = Some(reason.clone()),
            None => {}
        }
        Ok(self)
    }

    /// Returns the proposal as it is written to the log. If a safety override only lifts the cost budget for large
    /// changes, removes the override and notes it in the reason for the audit trail. The budget is checked before the
    /// command is logged, and released versions would refuse such a command with an override.
    pub fn into_logged(mut self) -> Self {
        if let Some(reason) = self.command.budgeted_reason()
            && self.override_safety.take().is_some()
        {
            reason.push_str(" (with --override-safety)");
        }
        self
    }

    pub(crate) fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        self.check_override(state.generation)?;
        self.check_precondition(state)?;
        let for_config = || ApplyDetails { accepted: BTreeSet::new(), ..self.details.clone() };
        let id = match &self.command {
            Command::PutConfig(put) => self.apply_config(put, state, by).map(|()| None)?,
            _ if for_config().is_empty() => self.apply_keeping_others(state, by)?,
            _ => refuse!(Invalid, "these options are only for changes of the configuration"),
        };
        if let (Command::StartDrill(_), Some(id), true) =
            (&self.command, id, self.accepts(Risk::Overload))
        {
            state.mark_safety_override(id);
        }
        Ok(id)
    }

    /// Applies a configuration together with the details of this proposal.
    fn apply_config(
        &self,
        put: &PutConfig,
        state: &mut State,
        by: Sender<'_>,
    ) -> Result<(), Reply> {
        if !state.has(OldFeature::ApplyDetails) {
            return put.apply(state, by).map(drop);
        }
        state.check_rollback(self)?;
        let before = state.clone();
        if self.is_rollback() {
            state.keep_weights_under(&put.config);
        }
        put.apply(state, by)?;
        if let (Some(Rollback::Now(undone)), _) | (_, Some(RevertTarget::Undo(undone))) =
            (self.details.rollback, put.past)
            && let Some(applied) = before.applied.at(undone)
        {
            state.keep_failovers_since(&before, applied.at_ms);
        }
        state.update_rollback(&before, self, by.name)?;
        self.details.apply(&before, state, by)
    }

    /// Refuses a safety override that has no reason, or that is set on a command without safety checks.
    fn check_override(&self, generation: Generation) -> Result<(), Reply> {
        let Some(reason) = &self.override_safety else { return Ok(()) };
        if reason.trim().is_empty() {
            refuse!(
                Invalid,
                generation,
                "--override-safety needs a reason: --reason \"...\"",
                "to overrule safety needs a reason: --reason \"...\""
            );
        }
        // Configuration commands have their own flag for overriding safety checks.
        let is_config = matches!(
            self.command,
            Command::PutConfig(_) | Command::PutStaged(_) | Command::Revert(_)
        );
        if self.command.moves_traffic() && !is_config {
            return Ok(());
        }
        refuse!(
            Invalid,
            generation,
            "--override-safety is for weights, overrides, failbacks, drills and anycast sites only",
            "only weights, overrides, resumes and drills overrule safety"
        )
    }

    /// Refuses the change if its object has changed since the sender read it.
    pub(crate) fn check_precondition(&self, state: &State) -> Result<(), Reply> {
        let Some(seen) = self.expect else { return Ok(()) };
        if self.cleared_revision(state).is_some() {
            return Ok(());
        }
        let (object, changed) = match &self.command {
            Command::SetWeight(set) => set.last_change(state),
            Command::ShiftPool(shift) => shift.last_change(state),
            Command::SplitPool(split) => split.last_change(state),
            Command::SetOverride(set) => state.last_override_change(&set.target),
            Command::ClearOverride(clear) => state.last_override_change(&clear.target),
            Command::OverrideAddresses(change) => change.last_change(state),
            Command::OverrideApp(change) => {
                let newest =
                    change.targets(state).iter().filter_map(|it| state.newest_override(it)).max();
                (format!("override on {}", change.describe_target()), newest)
            }
            // Accept a precondition on a safety rule only from format generation 13 on. Older members refuse it, and
            // all members must reach the same result.
            Command::SetRule(set) if state.has(OldFeature::RulePreconditions) => {
                set.last_change(state)
            }
            _ => {
                refuse!(Invalid, "only weights and overrides are compared with what was seen");
            }
        };
        let now = LastChange::from(changed);
        if now == seen {
            return Ok(());
        }
        refuse!(
            Conflict,
            "the {object} {now}; you saw that it {seen}: look again (status), then decide again"
        )
    }
}

impl Command {
    /// Returns the `reason` field of a command for which a safety override only lifts the cost budget for large
    /// changes. Returns `None` for other commands.
    fn budgeted_reason(&mut self) -> Option<&mut String> {
        match self {
            Self::RollOutPlaces(roll_out) => Some(&mut roll_out.reason),
            Self::SignZone(sign) => Some(&mut sign.reason),
            Self::StartRollover(start) => Some(&mut start.reason),
            Self::ChangeAlgorithm(change) => Some(&mut change.0.reason),
            Self::SetZoneSigning(set) => Some(&mut set.reason),
            Self::HideNames(hide) => Some(&mut hide.reason),
            Self::Retransfer(again) => Some(&mut again.reason),
            Self::ForceLatency(force) => Some(&mut force.reason),
            _ => None,
        }
    }
}

/// Returns the summary of a change that overrides safety rules and drills.
pub(crate) fn overriding(generation: Generation, change: &str) -> String {
    worded!(generation, "{change}, with --override-safety", "{change}, overruling safety")
}
