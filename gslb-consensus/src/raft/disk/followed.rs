//! Stores the state that this node has followed from memory, so that a restart does not return to older answers.
//!
//! ```text
//! from_memory --> the file `served-revision`, overwritten in place even on a full disk --> the plan of a takeover
//!            `--> the file `snapshots/followed`, as soon as it fits --> the view, after the next start
//! ```
//!
//! Raft reads neither file. Its log and its vote stay as they are, and it catches up from a leader as usual.

use parking_lot::Mutex;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::space::free_bytes;
use crate::background::{Priority, compute, in_place};
use crate::crash_file::CrashFile;
use crate::raft::core::Core;
use crate::raft::types::SnapshotMeta;
use gslb_state::{Revision, State};

const REVISION_FILE: &str = "served-revision";

/// After an attempt to store the state, the node pauses for this multiple of the attempt's duration.
const PAUSE_FACTOR: u32 = 10;
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// How long a shutdown waits for the last attempt.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(crate) struct Followed {
    /// The newest revision that this node has followed from memory, until it is stored.
    unstored: watch::Sender<Option<Revision>>,
    /// The content of the revision file when this node started.
    served_before_start: Mutex<Revision>,
    /// The lock is held while either file is written.
    revision_file: Arc<Mutex<CrashFile<32>>>,
}

/// Stores each state that this node follows from memory, until the node shuts down.
pub(in crate::raft) async fn run(core: Arc<Core>) {
    let mut unstored = core.followed.unstored.subscribe();
    let store = async {
        while unstored.wait_for(Option::is_some).await.is_ok() {
            let began = Instant::now();
            core.store_followed().await;
            tokio::time::sleep((began.elapsed() * PAUSE_FACTOR).max(PAUSE_MIN)).await;
        }
    };
    tokio::select! {
        biased;
        () = core.closed() => {}
        () = store => {}
    }
    let _ = timeout(CLOSE_TIMEOUT, core.store_followed()).await;
}

impl Core {
    /// Publishes a committed state that this node's log lacks.
    pub(super) fn publish_followed(&self, state: &State, meta: &SnapshotMeta) {
        self.view.publish(state, meta);
        self.followed.unstored.send_replace(Some(state.revision()));
    }

    /// Publishes the state that an earlier process has followed, if it is newer than the log. Call this once, after
    /// Raft has applied its log.
    pub(in crate::raft) fn load_followed(&self) {
        in_place(|| {
            let (file, served) = CrashFile::open::<Revision>(&self.data_dir.join(REVISION_FILE));
            // The first write allocates the space, which a full disk would refuse later.
            file.save(&served);
            *self.followed.revision_file.lock() = file;
            *self.followed.served_before_start.lock() = served;

            let Some((meta, state)) = self.snapshots.followed() else { return };
            let applied = self.view.applied();
            self.view.publish(&state, &meta);
            if self.view.applied() == applied {
                self.snapshots.remove_followed();
            }
        });
    }

    /// Returns the newest revision that this node has followed from memory before its start.
    pub(in crate::raft) fn served_before_start(&self) -> Revision {
        *self.followed.served_before_start.lock()
    }

    async fn store_followed(&self) {
        let Some(revision) = *self.followed.unstored.borrow() else { return };
        let in_log = self.read_metrics(|metrics| metrics.last_applied).flatten();
        if in_log.is_none_or(|id| id.index < revision.index)
            && let Err(error) = self.write_followed().await
        {
            tracing::debug!(%error, "cannot store the state that this node has followed");
            return;
        }
        self.followed
            .unstored
            .send_if_modified(|unstored| unstored.take_if(|newest| *newest == revision).is_some());
    }

    async fn write_followed(&self) -> io::Result<()> {
        let (meta, state) = self.view.committed();
        let revision_file = Arc::clone(&self.followed.revision_file);
        let snapshots = Arc::clone(&self.snapshots);
        let data_dir = self.data_dir.clone();
        let write = move || {
            let revision_file = revision_file.lock();
            revision_file.save(&state.revision());
            // An attempt that cannot succeed would briefly take the last space from the small files.
            if free_bytes(&data_dir).is_some_and(|free| free <= snapshots.largest()) {
                return Err(io::ErrorKind::StorageFull.into());
            }
            snapshots.write_followed(&meta, &state)
        };
        compute(Priority::Low, write).await?
    }
}
