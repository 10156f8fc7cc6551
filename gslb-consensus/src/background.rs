//! Runs blocking work off the threads of an async runtime.
//!
//! On a runtime of one thread there is no other to go to: the work is done where it is asked for. That
//! is how a simulation runs, whose clock must not move on while a file is read.

use std::{io, thread};

use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::oneshot;
use tokio::task::{block_in_place, spawn_blocking};

/// Does work on files here, after other tasks of this thread have gone elsewhere.
pub(crate) fn in_place<T>(work: impl FnOnce() -> T) -> T {
    if is_alone() { work() } else { block_in_place(work) }
}

pub(crate) async fn in_background<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    if is_alone() { work() } else { spawn_blocking(work).await.map_err(io::Error::other)? }
}

/// Runs CPU-heavy work that failover must not wait for. Fails as [`on_thread`] does.
pub(crate) async fn in_low_priority<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    if is_alone() { Ok(work()) } else { on_thread(Priority::Low, work).await }
}

/// The scheduling priority of a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    Normal,
    /// Below the threads that answer queries and run Raft.
    Low,
}

/// Runs `work` on a new thread, because a thread of a pool could not raise its priority again.
///
/// # Errors
/// No thread can be started, or `work` panics.
pub async fn on_thread<T: Send + 'static>(
    priority: Priority,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let (done, result) = oneshot::channel();
    let run = move || {
        if priority == Priority::Low {
            lower_priority();
        }
        // The receiver is gone if the node is stopping.
        let _ = done.send(work());
    };
    thread::Builder::new().name("background".to_owned()).spawn(run)?;
    result.await.map_err(|_| io::Error::other("a background thread panicked"))
}

/// Lowers the priority of the calling thread, and of the threads that it starts, to a tenth of a contended core.
pub fn lower_priority() {
    // On Linux, this affects only the calling thread. It fails if the priority is lower already.
    let _ = rustix::process::setpriority_process(None, 10);
}

fn is_alone() -> bool {
    Handle::try_current().is_ok_and(|one| one.runtime_flavor() == RuntimeFlavor::CurrentThread)
}
