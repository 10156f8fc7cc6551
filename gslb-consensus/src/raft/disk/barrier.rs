//! Removes the entries of an older format generation from the log, once the generation has been raised.
//!
//! ```text
//! the raise is applied --> take a snapshot that contains it --> purge the log up to the raise
//! ```
//!
//! A lagging member then gets a snapshot, and this node never replays an old entry again.

use openraft::EntryPayload;

use super::log::LogStore;
use crate::raft::types::Entry;
use gslb_state::{Command, Envelope};

/// An upper bound for the size of an entry that raises the generation. Larger entries are not decoded.
const RAISE_BYTES_MAX: usize = 8 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Snapshot,
    PurgeUpTo(u64),
}

/// Finds the raises in the log of one Raft instance. It also examines the entries from before the start.
#[derive(Default)]
pub(crate) struct Barrier {
    /// The index of the first entry that has not been examined.
    next_index: u64,
    /// Whether a command precedes that entry. The raise of a new cluster follows none, so it needs no barrier.
    follows_command: bool,
    /// The index of the newest raise that is still in the log.
    raise: Option<u64>,
    /// The index at which the newest snapshot ended when another one was requested.
    outdated_snapshot: Option<u64>,
}

impl Barrier {
    /// Returns what Raft must do next, given the indexes of the last applied entry and of the newest snapshot.
    pub(crate) fn next_step(
        &mut self,
        log: &LogStore,
        applied: u64,
        snapshot: u64,
    ) -> Option<Step> {
        if self.next_index <= applied {
            self.examine(log, applied);
        }
        let raise = self.raise?;
        if snapshot >= raise {
            self.raise = None;
            return Some(Step::PurgeUpTo(raise));
        }
        // Raft ignores the request while it builds an earlier snapshot, so repeat it after each one.
        let is_requested = self.outdated_snapshot.replace(snapshot) == Some(snapshot);
        (!is_requested).then_some(Step::Snapshot)
    }

    fn examine(&mut self, log: &LogStore, applied: u64) {
        let (purged, _, entries) = log.entries_from(self.next_index);
        self.follows_command |= purged.is_some();
        for Entry { log_id, payload } in
            entries.iter().take_while(|entry| entry.log_id.index <= applied)
        {
            let EntryPayload::Normal(command) = payload else { continue };
            if self.follows_command && is_raise(&command.0) {
                self.raise = Some(log_id.index);
            }
            self.follows_command = true;
        }
        self.next_index = applied + 1;
    }
}

fn is_raise(entry: &[u8]) -> bool {
    entry.len() <= RAISE_BYTES_MAX
        && Envelope::decode(entry).is_ok_and(|envelope| {
            matches!(
                envelope.proposal.command,
                Command::SetGeneration(_) | Command::FinishUpgrade(_)
            )
        })
}
