//! Moves a node to another branch, in a way that survives a crash at any point.
//!
//! ```text
//!  Raft paused --> write snapshots/next-branch (atomic; from here on, the node belongs to the new branch)
//!  Raft starts --> empty the log --> delete the old snapshots --> rename next-branch to a snapshot --> publish
//! ```
//!
//! Every start of Raft repeats the second line for as long as the file exists.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;

use super::branch::Branch;
use super::pause::Paused;
use super::reports::TakeoverError;
use crate::background::{in_background, in_place};
use crate::raft::core::Core;
use crate::raft::disk::log::{DataDir, OpenError, reset_log};
use crate::raft::types::SnapshotMeta;
use gslb_state::State;

/// Timeout for Raft to start on the new branch. The supervisor keeps trying after it.
const RESTART_TIMEOUT: Duration = Duration::from_secs(30);

impl Core {
    /// Replaces this node's log with a snapshot of another branch, and waits until Raft runs on that branch.
    pub(super) async fn switch_to(
        &self,
        paused: Paused<'_>,
        meta: SnapshotMeta,
        state: State,
    ) -> Result<(), TakeoverError> {
        let (snapshots, revision) = (Arc::clone(&self.snapshots), state.revision());
        let written = in_background(move || snapshots.write_next_branch(&meta, &state)).await;
        let mut raft = self.raft.subscribe();
        paused.resume();
        written.map_err(|error| {
            TakeoverError::failed(format!("cannot write the first snapshot: {error}"))
        })?;
        let is_running = async { raft.wait_for(Option::is_some).await.is_ok() };
        let is_running = tokio::select! {
            waited = timeout(RESTART_TIMEOUT, is_running) => waited == Ok(true),
            () = self.closed() => false,
        };
        if !is_running {
            return Err(self.not_running());
        }
        tracing::warn!(%revision, "this node continues with a new Raft log");
        Ok(())
    }

    /// Completes a pending move to another branch. The log must be closed.
    pub(in crate::raft) fn finish_switch(&self, data_dir: &mut DataDir) -> Result<(), OpenError> {
        in_place(|| {
            let path = data_dir.snapshots();
            let file_error = |source| OpenError::File { path: path.clone(), source };
            let Some((meta, state)) = self.snapshots.next_branch().map_err(file_error)? else {
                return Ok(());
            };
            let Some(last) = meta.last_log_id else {
                let reason = "the first snapshot of the new history has no log ID".to_owned();
                return Err(OpenError::Damaged { path: path.clone(), reason });
            };
            reset_log(data_dir, last)?;
            data_dir.refresh(&self.identity)?;
            self.snapshots.enter_next_branch(&meta, Branch::of(&state)).map_err(file_error)?;
            self.view.enter_branch(state, meta);
            Ok(())
        })
    }
}
