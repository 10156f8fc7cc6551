//! Runs the log writer as an async task, for simulations with paused time.
//!
//! A thread would not work, because simulated time advances whenever all tasks are idle, even if a thread is busy.

use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::mpsc::Receiver;

use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::writer::{COMMITTED_LINGER, Job, OpenLog};
use crate::raft::simulation::Disk;

/// A log writer that runs as a task and processes batches with the delay of the simulated disk.
pub(in crate::raft) struct Inline {
    log: Mutex<Option<(OpenLog, Receiver<Job>)>>,
    wake: Notify,
}

impl Inline {
    pub(in crate::raft) fn start(
        log: OpenLog,
        jobs: Receiver<Job>,
        disk: Arc<dyn Disk>,
    ) -> Arc<Self> {
        let inline = Arc::new(Self { log: Mutex::new(Some((log, jobs))), wake: Notify::new() });
        tokio::spawn(Arc::clone(&inline).run(disk));
        inline
    }

    pub(in crate::raft) fn wake(&self) {
        self.wake.notify_one();
    }

    /// Processes the queued jobs and closes the log, unless the log is already closed.
    pub(in crate::raft) fn close(&self) {
        while self.work() {}
    }

    async fn run(self: Arc<Self>, disk: Arc<dyn Disk>) {
        loop {
            let pending = self.has_pending_commit_index();
            let woken = match pending {
                None => return,
                Some(true) => timeout(COMMITTED_LINGER, self.wake.notified()).await.is_ok(),
                Some(false) => {
                    self.wake.notified().await;
                    true
                }
            };
            // Jobs that arrive during the disk delay join the same commit.
            let delay = disk.delay();
            if woken && !delay.is_zero() {
                sleep(delay).await;
            }
            self.work();
        }
    }

    /// Returns whether a commit index is waiting to be written with the next change, or `None` if the log is closed.
    fn has_pending_commit_index(&self) -> Option<bool> {
        let log = self.log.lock();
        log.as_ref().map(|(log, _)| log.has_pending_commit_index())
    }

    /// Processes all queued jobs. Returns whether the log is still open.
    fn work(&self) -> bool {
        let mut slot = self.log.lock();
        let Some((log, jobs)) = slot.as_mut() else { return false };
        let mut next = jobs.try_recv().ok();
        loop {
            if !log.process_batch(next, jobs) {
                *slot = None;
                return false;
            }
            match jobs.try_recv() {
                Ok(job) => next = Some(job),
                Err(_) => return true,
            }
        }
    }
}
