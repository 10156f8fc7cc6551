//! Rebuilds the last state of a data directory that is not in use.

use super::log::read_entries;
use super::snapshots::SnapshotDir;
use gslb_state::{Envelope, State};
use openraft::EntryPayload;
use std::path::Path;

/// Applies the log to the newest snapshot. Includes uncommitted entries, because other nodes may have committed them.
/// Stops at the first entry that is missing or unreadable, so the state is empty if nothing can be read.
pub(super) fn last_state(dir: &Path) -> State {
    let snapshot = SnapshotDir::open_without_cleanup(dir.join("snapshots")).newest().ok().flatten();
    let (applied, mut state) =
        snapshot.map(|(meta, state, _)| (meta.last_log_id, state)).unwrap_or_default();
    let entries = read_entries(dir);
    for index in applied.map_or(0, |id| id.index + 1).. {
        let Some(entry) = entries.get(&index) else { break };
        if let EntryPayload::Normal(command) = &entry.payload {
            let Ok(envelope) = Envelope::decode(&command.0) else { break };
            let _ = state.apply(index, &envelope);
        }
    }
    state
}
