//! Pauses key rollovers while nodes of another side may answer with the present keys.

use crate::{Command, Reply, State};
use std::collections::BTreeSet;

impl Command {
    /// Returns whether the command starts or advances a key rollover.
    fn is_rollover_step(&self) -> bool {
        matches!(
            self,
            Self::StartRollover(_)
                | Self::ChangeAlgorithm(_)
                | Self::StepRollover(_)
                | Self::ConfirmDs(_)
                | Self::SetZoneSigning(_)
                | Self::StepZoneSigning(_)
                | Self::ReleaseKeptKeys(_)
        )
    }
}

impl State {
    /// Returns whether `command` is a step of a key rollover and must wait for lost nodes.
    pub fn is_paused_step(&self, command: &Command) -> bool {
        self.rollovers_paused() && command.is_rollover_step()
    }

    /// Refuses a step of a key rollover while rollovers are paused.
    pub(crate) fn check_rollover_pause(&self, command: &Command) -> Result<(), Reply> {
        if !self.is_paused_step(command) {
            return Ok(());
        }
        let lost = self.takeovers.lost.iter().filter_map(|id| Some(&self.nodes.get(id)?.name));
        let in_conflict = self.takeovers.conflicts.iter().flat_map(|side| side.nodes.values());
        let names: BTreeSet<&str> = lost.chain(in_conflict).map(String::as_str).collect();
        refuse!(
            Conflict,
            "key rollovers are paused after a takeover, until these nodes have rejoined or been removed (gslbctl \
             node remove): {}",
            Vec::from_iter(names).join(", ")
        )
    }
}
