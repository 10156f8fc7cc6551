//! Rebuilds the last state of a data directory that is not in use.

use super::log::read_entries;
use super::snapshots::SnapshotDir;
use crate::raft::takeover::Branch;
use gslb_state::{Envelope, State};
use openraft::EntryPayload;
use std::path::Path;

/// Applies the log to the newest snapshot, or to a newer state that the node has followed from memory. Includes
/// uncommitted entries, because other nodes may have committed them.
///
/// Stops at the first entry that is missing or unreadable, so the state is empty if nothing can be read.
pub(super) fn last_state(dir: &Path) -> State {
    let snapshots = SnapshotDir::open_without_cleanup(dir.join("snapshots"));
    let snapshot = snapshots.newest().ok().flatten();
    let (mut applied, mut state) =
        snapshot.map(|(meta, state, _)| (meta.last_log_id, state)).unwrap_or_default();
    if let Some((meta, followed)) = snapshots.followed()
        && Branch::of(&followed) == Branch::of(&state)
        && meta.last_log_id > applied
    {
        applied = meta.last_log_id;
        state = followed;
    }

    let entries = read_entries(dir);
    for index in applied.map_or(0, |id| id.index + 1).. {
        let Some(entry) = entries.get(&index) else { break };
        // A later leader has replaced this entry.
        if Some(entry.log_id) < applied {
            break;
        }
        if let EntryPayload::Normal(command) = &entry.payload {
            let Ok(envelope) = Envelope::decode(&command.0) else { break };
            let _ = state.apply(index, &envelope);
        }
    }
    state
}
