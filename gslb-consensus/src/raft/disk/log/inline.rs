//! The log writer as a task, for the simulation, where time is paused.
//!
//! A thread would not do: simulated time moves on while nobody but a thread has something to do.

use gslb_sync::IgnorePoison;
use std::sync::mpsc::Receiver;
use std::sync::{Arc, Mutex};

use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::writer::{COMMITTED_LINGER, Job, OpenLog};
use crate::raft::simulation::Disk;

/// A log whose work is done by a task, batch by batch, as slowly as its disk is.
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

    /// Does what is queued and closes the log, if that has not been done.
    pub(in crate::raft) fn close(&self) {
        while self.work() {}
    }

    async fn run(self: Arc<Self>, disk: Arc<dyn Disk>) {
        loop {
            let lingers = self.lingers();
            let woken = match lingers {
                None => return,
                Some(true) => timeout(COMMITTED_LINGER, self.wake.notified()).await.is_ok(),
                Some(false) => {
                    self.wake.notified().await;
                    true
                }
            };
            // What arrives while the disk is busy goes into the same commit.
            let delay = disk.delay();
            if woken && !delay.is_zero() {
                sleep(delay).await;
            }
            self.work();
        }
    }

    /// Whether a committed index waits for another change; none: the log is closed.
    fn lingers(&self) -> Option<bool> {
        let log = self.log.lock().ignore_poison();
        log.as_ref().map(|(log, _)| log.lingers())
    }

    /// Does all that is queued; whether the log is open still.
    fn work(&self) -> bool {
        let mut place = self.log.lock().ignore_poison();
        let Some((log, jobs)) = place.as_mut() else { return false };
        let mut next = jobs.try_recv().ok();
        loop {
            if !log.turn(next, jobs) {
                *place = None;
                return false;
            }
            match jobs.try_recv() {
                Ok(job) => next = Some(job),
                Err(_) => return true,
            }
        }
    }
}
