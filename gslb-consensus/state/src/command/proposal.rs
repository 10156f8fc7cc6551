//! A proposed command, with its precondition and its override of safety rules.

use super::Command;
use super::change::Sender;
use super::codec::{UnknownFormat, append, with_command};
use crate::{Generation, Reply, Revision, State};
use serde::{Deserialize, Serialize};

/// The numbers by which the two conditions stand in the log, in front of the command.
const EXPECT: u16 = 11;
const OVERRIDE_SAFETY: u16 = 82;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    pub command: Command,
    /// Where the weight, override or safety rule last changed, as the sender saw it. Each is compared on its own: a
    /// change of another one is no conflict.
    pub expect: Option<LastChange>,
    /// Why an admin makes it although a drill or a safety rule stands against it.
    pub override_safety: Option<String>,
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
        Self { command, expect: None, override_safety: None }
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
    /// The generation that writes it: nobody may propose it before the cluster is there.
    pub fn generation(&self) -> Generation {
        Generation::of_kind(self.kind()).max(self.command.generation())
    }

    pub fn is_known_in(&self, generation: Generation) -> bool {
        // Most clusters write the newest: a large configuration need not be looked through.
        generation == Generation::NEWEST || generation >= self.generation()
    }

    pub fn summary(&self) -> String {
        self.summary_in(Generation::NEWEST)
    }

    /// The same for the agreed state, where all members must use the same words.
    pub(crate) fn summary_in(&self, generation: Generation) -> String {
        let change = self.command.summary_in(generation);
        if self.override_safety.is_some() { overriding(generation, &change) } else { change }
    }

    pub(crate) fn reason(&self) -> &str {
        self.override_safety.as_deref().unwrap_or_else(|| self.command.reason())
    }

    /// Whether it is to apply whatever drills, safety rules and capacities say.
    pub fn overrides_safety(&self) -> bool {
        self.override_safety.is_some()
            || match &self.command {
                Command::PutConfig(put) => put.overrules,
                Command::PutStaged(put) => put.overrules,
                Command::Revert(revert) => revert.overrules,
                _ => false,
            }
    }

    /// Marks a command as overriding the budget for large changes, which only an admin may do. Commands that no budget
    /// applies to stay as they are.
    ///
    /// # Errors
    /// The command has no reason.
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

    /// Returns the proposal as it is logged. The budget is checked before that, and released versions refuse the
    /// override on these commands, so it moves into the reason for the audit trail.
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
        self.compare(state)?;
        let id = self.command.change().apply(state, by)?;
        if let (Command::StartDrill(_), Some(id), Some(_)) =
            (&self.command, id, &self.override_safety)
        {
            state.let_overrule(id);
        }
        Ok(id)
    }

    /// Refuses to override safety without a reason, or where there is no safety check.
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
        // A configuration says for itself whether it overrides safety.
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

    /// Refuses the change if its object is no longer as the sender saw it.
    fn compare(&self, state: &State) -> Result<(), Reply> {
        let Some(seen) = self.expect else { return Ok(()) };
        let (object, changed) = match &self.command {
            Command::SetWeight(set) => set.last_change(state),
            Command::SetOverride(set) => state.last_override_change(&set.target),
            Command::ClearOverride(clear) => state.last_override_change(&clear.target),
            // Members of the version before refuse it, and all must come to the same.
            Command::SetRule(set) if state.generation >= Generation::THIRTEENTH => {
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

    pub(crate) fn kind(&self) -> u16 {
        if self.override_safety.is_some() { OVERRIDE_SAFETY } else { self.compared_kind() }
    }

    fn compared_kind(&self) -> u16 {
        if self.expect.is_some() { EXPECT } else { self.command.kind() }
    }

    /// `bytes` with all that follows the first number behind them: each condition with the number of what comes next,
    /// then the body of the command.
    pub(crate) fn append_to(&self, mut bytes: Vec<u8>) -> Vec<u8> {
        if let Some(reason) = &self.override_safety {
            bytes = append(reason, bytes);
            bytes.extend(self.compared_kind().to_le_bytes());
        }
        if let Some(seen) = &self.expect {
            bytes = append(seen, bytes);
            bytes.extend(self.command.kind().to_le_bytes());
        }
        self.command.append_to(bytes)
    }

    /// Reads what [`Self::append_to`] wrote.
    pub(crate) fn read(mut kind: u16, mut body: &[u8]) -> Result<Self, UnknownFormat> {
        let (mut override_safety, mut expect) = (None, None);
        if kind == OVERRIDE_SAFETY {
            let reason: String;
            (reason, kind, body) = with_command(body)?;
            override_safety = Some(reason);
        }
        if kind == EXPECT {
            let seen: LastChange;
            (seen, kind, body) = with_command(body)?;
            expect = Some(seen);
        }
        Ok(Self { command: Command::read(kind, body)?, expect, override_safety })
    }
}

impl Command {
    /// Returns the reason of a command that is subject to the budget but to no safety rule.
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

/// The summary of a change that overrides safety rules and drills.
pub(crate) fn overriding(generation: Generation, change: &str) -> String {
    worded!(generation, "{change}, with --override-safety", "{change}, overruling safety")
}
