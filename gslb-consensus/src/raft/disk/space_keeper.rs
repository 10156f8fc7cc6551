//! Monitors the free space of the data directory, and takes the steps described in [`super::space`].

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, timeout};

use super::log::LogStore;
use crate::background::in_place;
use crate::raft::core::{Core, Metrics};
use crate::raft::leader::transfer_target::TransferReason;
use crate::raft::types::Raft;
use gslb_state::nodes::{Space, SpaceLevel};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Minimum intervals between two compactions, and between two leadership transfers.
const RETRY_INTERVALS: (Duration, Duration) = (Duration::from_secs(600), Duration::from_secs(60));

/// How long compaction waits for a snapshot before it continues without one.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) async fn run(core: Arc<Core>) {
    let (mut compacted, mut handed_over): (Option<Instant>, Option<Instant>) = (None, None);
    while !*core.closing.borrow() {
        let mut space = core.measure_space();
        let due = |last: Option<Instant>, interval| last.is_none_or(|at| at.elapsed() > interval);
        if space.level == SpaceLevel::Roomy {
            compacted = None;
        } else if space.level < SpaceLevel::Full && due(compacted, RETRY_INTERVALS.0) {
            // Compact the log before publishing the disk space level, because compaction may free enough space to avoid
            // refusing commands. Skip compaction while Raft is still starting.
            if let (Some(raft), Some(store)) = (core.raft(), core.store())
                && core.compact(&space, &raft, &store).await
            {
                compacted = Some(Instant::now());
                space = core.measure_space();
            }
        }
        core.set_space(space);
        // A leader that is low on space refuses configurations for the whole cluster. If no other voter has more space,
        // this node stays leader and retries later.
        if space.level > SpaceLevel::Roomy
            && due(handed_over, RETRY_INTERVALS.1)
            && core.step_down(TransferReason::LowDiskSpace(space.level)).await
        {
            handed_over = Some(Instant::now());
        }
        core.sleep_unless_closed(POLL_INTERVAL).await;
    }
}

impl Core {
    fn measure_space(&self) -> Space {
        let before = *self.space.borrow();
        in_place(|| self.space_limits.measure(&self.data_dir, before))
    }

    fn set_space(&self, seen: Space) {
        let before = self.space.send_replace(seen).level;
        match (before, seen.level) {
            (before, current) if before == current => return,
            (_, SpaceLevel::Roomy) => tracing::info!("enough disk space again"),
            (_, _) => tracing::error!("{seen}"),
        }
        self.refresh_status();
    }

    /// Waits until the disk is no longer full, or until the node shuts down.
    pub(crate) async fn wait_for_space(&self) {
        let mut space = self.space.subscribe();
        tokio::select! {
            _ = space.wait_for(|space| space.level < SpaceLevel::Full) => {}
            () = self.closed() => {}
        }
    }

    /// Frees disk space by taking a snapshot, purging the log and compacting the log file. Returns `false` if there is
    /// too little space to try.
    async fn compact(&self, seen: &Space, raft: &Raft, store: &LogStore) -> bool {
        // The new snapshot temporarily needs space in addition to the old snapshots.
        let needed = self.snapshots.largest().saturating_mul(2);
        if seen.free_bytes.is_none_or(|free| free < needed + self.space_limits.stop_bytes) {
            tracing::debug!(needed, "not enough disk space to compact the log");
            return false;
        }
        let applied = self.view.applied();
        let written = async {
            // A snapshot request is ignored while an older snapshot is still being built, so repeat the request until a
            // snapshot covers the applied index.
            while raft.trigger().snapshot().await.is_ok() {
                let covers_applied = |raft: &Metrics| raft.snapshot.map(|id| id.index) >= applied;
                let result =
                    raft.wait(Some(POLL_INTERVAL)).metrics(covers_applied, "a snapshot").await;
                if let Ok(metrics) = result {
                    return metrics.snapshot.map(|id| id.index);
                }
            }
            None
        };
        if let Ok(Some(upto)) = timeout(SNAPSHOT_TIMEOUT, written).await {
            let _ = raft.trigger().purge_log(upto).await;
            let is_purged = |raft: &Metrics| raft.purged.is_some_and(|id| id.index >= upto);
            let _ = raft.wait(Some(SNAPSHOT_TIMEOUT)).metrics(is_purged, "a purged log").await;
        }
        match store.compact().await {
            Ok(()) => tracing::info!("log compacted because disk space is low"),
            Err(error) => tracing::warn!(%error, "cannot compact the log"),
        }
        true
    }
}
