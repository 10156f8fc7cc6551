//! Runs blocking work outside the worker threads of the async runtime.
//!
//! On a current-thread runtime, the work runs inline. Simulations use such a runtime, because a second thread would
//! change the order of events from run to run.

use std::sync::Arc;
use std::{io, thread};

use crate::disk_watch::DiskWatch;
use gslb_state::Command;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::{Mutex, oneshot};
use tokio::task::{block_in_place, spawn_blocking};

/// Runs blocking file I/O on the current thread, after moving the thread's other tasks to another worker.
pub(crate) fn in_place<T>(work: impl FnOnce() -> T) -> T {
    if is_current_thread_runtime() { work() } else { block_in_place(work) }
}

pub(crate) async fn in_background<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    if is_current_thread_runtime() {
        work()
    } else {
        spawn_blocking(work).await.map_err(io::Error::other)?
    }
}

/// Runs CPU-heavy work on a thread of its own. Fails in the same cases as [`on_thread`].
pub(crate) async fn compute<T: Send + 'static>(
    priority: Priority,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    if is_current_thread_runtime() { Ok(work()) } else { on_thread(priority, work).await }
}

/// The stored content of a small file whose disk may hang.
pub(crate) struct Saved<T> {
    stored: Arc<Mutex<T>>,
    disk: DiskWatch,
}

impl<T: PartialEq + Send + 'static> Saved<T> {
    pub(crate) fn new(stored: T, disk: DiskWatch) -> Self {
        Self { stored: Arc::new(Mutex::new(stored)), disk }
    }

    /// Writes the `current` content unless it is stored. Fails as soon as the disk hangs. The write then continues in
    /// the background, and no other write starts until it has ended.
    pub(crate) async fn update(
        &self,
        current: impl FnOnce() -> T,
        write: impl FnOnce(&T) -> io::Result<()> + Send + 'static,
    ) -> io::Result<()> {
        let written = async {
            let mut stored = Arc::clone(&self.stored).lock_owned().await;
            let current = current();
            if *stored == current {
                return Ok(());
            }

            let disk = self.disk.clone();
            in_background(move || {
                disk.timed(|| write(&current))?;
                *stored = current;
                Ok(())
            })
            .await
        };
        let written = self.disk.unless_hanging(written).await;
        written.unwrap_or_else(|| Err(io::Error::other("the disk does not respond")))
    }
}

/// The scheduling priority of a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    Normal,
    /// A lower priority than the threads that answer queries and run Raft.
    Low,
}

impl Priority {
    /// Returns the priority at which a large change is checked. An undo may end an incident, so it is urgent.
    pub(crate) fn of(command: &Command) -> Self {
        if matches!(command, Command::Revert(_)) { Self::Normal } else { Self::Low }
    }
}

/// Runs `work` on a new thread with the given priority. A pooled thread is unsuitable, because a thread cannot raise
/// its priority again after lowering it.
///
/// # Errors
/// Fails if no thread can be started, or if `work` panics.
pub async fn on_thread<T: Send + 'static>(
    priority: Priority,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let (done, result) = oneshot::channel();
    let run = move || {
        if priority == Priority::Low {
            lower_priority();
        }
        // Ignore a send error, because the receiver is gone if the node is stopping.
        let _ = done.send(work());
    };
    thread::Builder::new().name("background".to_owned()).spawn(run)?;
    result.await.map_err(|_| io::Error::other("a background thread panicked"))
}

/// Lowers the priority of the calling thread and of the threads that it starts, so that they get about a tenth of a
/// contended core.
pub fn lower_priority() {
    // On Linux, `setpriority` affects only the calling thread. The call fails if the priority is already lower.
    let _ = rustix::process::setpriority_process(None, 10);
}

fn is_current_thread_runtime() -> bool {
    Handle::try_current()
        .is_ok_and(|handle| handle.runtime_flavor() == RuntimeFlavor::CurrentThread)
}
