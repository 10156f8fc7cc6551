//! Detects a data directory whose disk hangs, so that no answer and no urgent command waits for that disk.
//!
//! The Raft log and the small files beside it share one watch. A write to any of them reveals the hang for all.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// The duration of one write from which the disk counts as hanging. A large file must be written in parts.
const WRITE_TIMEOUT: Duration = Duration::from_millis(1_500);

/// Tracks the writes in progress. Clones share the same writes.
#[derive(Clone, Default)]
pub struct DiskWatch {
    /// The start time of each write.
    writes: watch::Sender<Vec<Instant>>,
}

/// A write in progress, which ends when it is dropped.
struct Write<'w> {
    watch: &'w DiskWatch,
    began: Instant,
}

impl DiskWatch {
    /// Runs a blocking write on the current thread, and tracks its duration.
    pub fn timed<T>(&self, write: impl FnOnce() -> T) -> T {
        let _in_progress = self.begin();
        write()
    }

    fn begin(&self) -> Write<'_> {
        let began = Instant::now();
        self.writes.send_modify(|writes| writes.push(began));
        Write { watch: self, began }
    }

    /// Returns whether a write in progress has exceeded its timeout.
    pub fn hangs(&self) -> bool {
        first_deadline(&self.writes.borrow()).is_some_and(|deadline| deadline <= Instant::now())
    }

    /// Waits for `work`, or returns `None` as soon as the disk hangs. `work` is polled at least once, so it can start a
    /// write that continues in the background.
    pub async fn unless_hanging<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            result = work => Some(result),
            () = self.until_hanging() => None,
        }
    }

    async fn until_hanging(&self) {
        let mut writes = self.writes.subscribe();
        while !self.hangs() {
            let deadline = first_deadline(&writes.borrow_and_update());
            // The channel cannot close, because `self` is a sender.
            match deadline {
                Some(deadline) => drop(timeout_at(deadline, writes.changed()).await),
                None => drop(writes.changed().await),
            }
        }
    }
}

fn first_deadline(writes: &[Instant]) -> Option<Instant> {
    writes.iter().min().map(|began| *began + WRITE_TIMEOUT)
}

impl Drop for Write<'_> {
    fn drop(&mut self) {
        self.watch.writes.send_modify(|writes| {
            if let Some(position) = writes.iter().position(|began| *began == self.began) {
                writes.swap_remove(position);
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::pending;
    use tokio::time::{advance, sleep};

    #[tokio::test(start_paused = true)]
    async fn disk_hangs_from_the_timeout_until_the_write_ends() {
        let watch = DiskWatch::default();
        let write = watch.begin();
        advance(WRITE_TIMEOUT - Duration::from_millis(1)).await;
        assert!(!watch.hangs());

        advance(Duration::from_millis(1)).await;
        watch.timed(|| ());
        assert!(watch.hangs(), "another write does not end the hang");

        drop(write);
        assert!(!watch.hangs());
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_first_wait_for_a_hanging_disk_takes_time() {
        let watch = DiskWatch::default();
        let start = Instant::now();
        let write_and_wait = async {
            std::mem::forget(watch.begin());
            pending::<()>().await;
        };

        assert_eq!(watch.unless_hanging(write_and_wait).await, None);
        assert_eq!(watch.unless_hanging(pending::<()>()).await, None);
        assert_eq!(start.elapsed(), WRITE_TIMEOUT);
    }

    #[tokio::test(start_paused = true)]
    async fn long_work_is_awaited_while_its_writes_make_progress() {
        let watch = DiskWatch::default();
        let work = async {
            for _ in 0..100 {
                let _write = watch.begin();
                sleep(WRITE_TIMEOUT / 2).await;
            }
        };
        assert_eq!(watch.unless_hanging(work).await, Some(()));
    }
}
