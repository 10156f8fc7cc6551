//! Saves an observer's serving state after a delay, so that no DNS answer waits for the disk.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use super::store::Store;
use gslb_state::feed::Serving;

/// Minimum delay between a change and saving the state.
const AFTER: Duration = Duration::from_secs(2);

/// Maximum per-node jitter that is added to the save delay.
const SPREAD: Duration = Duration::from_secs(4);

/// Delay before a failed save is retried.
const AGAIN: Duration = Duration::from_secs(30);

/// Saves each new serving state after a delay, and the latest state at shutdown.
///
/// The delay turns a burst of changes into one write. Jitter keeps observers that share a disk from writing at the same
/// time, which would delay the next change for all of them. A node that is killed during the delay restarts with a
/// state that is a few seconds old, and catches up from the feed.
pub(crate) struct Keeper {
    store: Store,
    kept: watch::Receiver<Option<Arc<Serving>>>,
    /// Whether a state is already on disk. The first state is saved without delay.
    has_one: bool,
    last: Option<Arc<Serving>>,
    after: Duration,
    spread: Duration,
    /// The node's ID, which determines its jitter. The jitter differs between nodes and is constant for each node.
    node_id: u64,
}

impl Keeper {
    pub(crate) fn new(
        store: Store,
        kept: watch::Receiver<Option<Arc<Serving>>>,
        has_one: bool,
        node_id: u64,
    ) -> Self {
        Self { store, kept, has_one, last: None, after: AFTER, spread: SPREAD, node_id }
    }

    /// Runs until `closed` completes or the state channel is closed.
    pub(crate) async fn run(mut self, closed: impl Future<Output = ()>) {
        tokio::pin!(closed);
        loop {
            let is_stored = self.is_stored();
            let mut ends = tokio::select! {
                changed = self.kept.changed() => changed.is_err(),
                // Retry a failed save, because the disk may have been full only temporarily.
                () = sleep(AGAIN), if !is_stored => false,
                () = &mut closed => true,
            };
            if !ends && self.has_one {
                ends = timeout(self.wait(), &mut closed).await.is_ok();
            }
            self.store_newest().await;
            if ends {
                return;
            }
        }
    }

    fn is_stored(&self) -> bool {
        let newest = self.kept.borrow();
        match (newest.as_ref(), &self.last) {
            (Some(newest), Some(last)) => Arc::ptr_eq(last, newest),
            (newest, _) => newest.is_none(),
        }
    }

    async fn store_newest(&mut self) {
        let Some(serving) = self.kept.borrow_and_update().clone() else { return };
        if self.is_stored() {
            return;
        }
        let (store, newest) = (self.store.clone(), Arc::clone(&serving));
        match spawn_blocking(move || store.save(&newest)).await {
            Ok(Ok(())) => (self.has_one, self.last) = (true, Some(serving)),
            Ok(Err(error)) => tracing::error!(%error, "cannot store the serving state"),
            Err(error) => tracing::error!(%error, "cannot store the serving state"),
        }
    }

    fn wait(&self) -> Duration {
        // Fibonacci hashing: multiply by the golden ratio and take the top ten bits, which spreads consecutive IDs
        // evenly.
        let part = self.node_id.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 54;
        self.after + self.spread * u32::try_from(part).unwrap_or(0) / 1024
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_state::State;
    use std::path::Path;
    use tokio::sync::oneshot;
    use tokio::time::Instant;

    fn serving(index: u64) -> Option<Arc<Serving>> {
        Some(Arc::new(Serving::of(&State { index, ..State::default() })))
    }

    /// Returns the log index of the state that is stored in a directory.
    fn stored(folder: &Path) -> Option<u64> {
        let loaded = Store::new(folder).load().unwrap();
        loaded.map(|serving| serving.mark().revision.index)
    }

    async fn until_stored(folder: &Path, index: u64) {
        let since = Instant::now();
        while stored(folder) != Some(index) {
            sleep(Duration::from_millis(5)).await;
            assert!(
                since.elapsed() < gslb_slowdown::scaled(Duration::from_secs(20)),
                "{:?}",
                stored(folder)
            );
        }
    }

    #[tokio::test]
    async fn the_first_is_stored_at_once_a_burst_later_as_one_and_the_last_at_the_end() {
        let folder = tempfile::tempdir().unwrap();
        let kept = watch::Sender::new(None);
        let (close, closed) = oneshot::channel::<()>();
        let after = Duration::from_millis(400);
        let keeper = Keeper::new(Store::new(folder.path()), kept.subscribe(), false, 1);
        let keeper = Keeper { after, spread: Duration::ZERO, ..keeper };
        let keeper = tokio::spawn(keeper.run(async { drop(closed.await) }));
        kept.send_replace(serving(1));
        until_stored(folder.path(), 1).await;
        let began = Instant::now();
        for index in 2..=50 {
            kept.send_replace(serving(index));
            sleep(Duration::from_millis(1)).await;
            let now = stored(folder.path());
            assert!(now == Some(1) || began.elapsed() >= after, "{now:?} while changes come");
        }
        until_stored(folder.path(), 50).await;
        assert!(began.elapsed() >= after, "{:?}", began.elapsed());
        kept.send_replace(serving(51));
        close.send(()).unwrap();
        keeper.await.unwrap();
        assert_eq!(stored(folder.path()), Some(51), "at the end");
    }

    #[test]
    fn observers_do_not_write_at_one_moment() {
        let kept = watch::Sender::new(None).subscribe();
        let of = |id| Keeper::new(Store::new(Path::new("/")), kept.clone(), true, id).wait();
        let mut waits: Vec<Duration> = (1..=200).map(of).collect();
        waits.sort();
        assert!(waits[0] >= AFTER && waits[199] < AFTER + SPREAD, "{waits:?}");
        waits.dedup();
        assert!(waits.len() > 150, "{waits:?}");
    }
}
