//! Saves an observer's serving state after a delay, so that no DNS answer waits for the disk.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::store::Store;
use crate::background::in_background;
use gslb_state::feed::Serving;

/// Minimum delay between a change and saving the state.
const SAVE_DELAY: Duration = Duration::from_secs(2);

/// Maximum per-node jitter that is added to the save delay.
const SAVE_JITTER: Duration = Duration::from_secs(4);

/// Delay before a failed save is retried.
const RETRY_DELAY: Duration = Duration::from_secs(30);

/// Saves each new serving state after a delay, and the latest state at shutdown.
///
/// The delay turns a burst of changes into one write. Jitter keeps observers that share a disk from writing at the same
/// time, which would delay the next change for all of them. A node that is killed during the delay restarts with a
/// state that is a few seconds old, and catches up from the feed.
pub(crate) struct StateSaver {
    store: Store,
    states: watch::Receiver<Option<Arc<Serving>>>,
    /// Whether a state is already on disk. The first state is saved without delay.
    has_saved: bool,
    last: Option<Arc<Serving>>,
    /// The node's ID, which determines its jitter. The jitter differs between nodes and is constant for each node.
    node_id: u64,
}

impl StateSaver {
    pub(crate) fn new(
        store: Store,
        states: watch::Receiver<Option<Arc<Serving>>>,
        has_saved: bool,
        node_id: u64,
    ) -> Self {
        Self { store, states, has_saved, last: None, node_id }
    }

    /// Runs until `closed` completes or the state channel is closed.
    pub(crate) async fn run(mut self, closed: impl Future<Output = ()>) {
        tokio::pin!(closed);
        loop {
            let is_stored = self.is_stored();
            let mut is_closing = tokio::select! {
                changed = self.states.changed() => changed.is_err(),
                // Retry a failed save, because the disk may have been full only temporarily.
                () = sleep(RETRY_DELAY), if !is_stored => false,
                () = &mut closed => true,
            };
            if !is_closing && self.has_saved {
                is_closing = timeout(self.save_delay(), &mut closed).await.is_ok();
            }
            self.store_newest().await;
            if is_closing {
                return;
            }
        }
    }

    fn is_stored(&self) -> bool {
        let newest = self.states.borrow();
        match (newest.as_ref(), &self.last) {
            (Some(newest), Some(last)) => Arc::ptr_eq(last, newest),
            (newest, _) => newest.is_none(),
        }
    }

    async fn store_newest(&mut self) {
        let Some(serving) = self.states.borrow_and_update().clone() else { return };
        if self.is_stored() {
            return;
        }
        let (store, newest) = (self.store.clone(), Arc::clone(&serving));
        match in_background(move || Ok(store.save(&newest))).await {
            Ok(Ok(())) => (self.has_saved, self.last) = (true, Some(serving)),
            Ok(Err(error)) => tracing::error!(%error, "cannot store the serving state"),
            Err(error) => tracing::error!(%error, "cannot store the serving state"),
        }
    }

    fn save_delay(&self) -> Duration {
        // Fibonacci hashing: multiply by the golden ratio and take the top ten bits, which spreads consecutive IDs
        // evenly.
        let part = self.node_id.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 54;
        SAVE_DELAY + SAVE_JITTER * u32::try_from(part).unwrap_or(0) / 1024
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_state::State;
    use std::path::Path;
    use tokio::sync::oneshot;

    fn serving(index: u64) -> Option<Arc<Serving>> {
        Some(Arc::new(Serving::from_state(&State { index, ..State::default() })))
    }

    /// Returns the log index of the state that is stored in a directory.
    fn stored(dir: &Path) -> Option<u64> {
        let loaded = Store::new(dir).load().unwrap();
        loaded.map(|serving| serving.mark().revision.index)
    }

    #[tokio::test(start_paused = true)]
    async fn saves_first_state_immediately_then_debounces() {
        let dir = tempfile::tempdir().unwrap();
        let states = watch::Sender::new(None);
        let (close, closed) = oneshot::channel::<()>();
        let saver = StateSaver::new(Store::new(dir.path()), states.subscribe(), false, 1);
        let delay = saver.save_delay();
        let saver = tokio::spawn(saver.run(async { drop(closed.await) }));
        let step = Duration::from_millis(5);

        states.send_replace(serving(1));
        sleep(step).await;
        assert_eq!(stored(dir.path()), Some(1));

        for index in 2..=50 {
            states.send_replace(serving(index));
            sleep(step).await;
        }
        sleep(delay - step * 50).await;
        assert_eq!(stored(dir.path()), Some(1), "just before the delay ends");
        sleep(step * 2).await;
        assert_eq!(stored(dir.path()), Some(50));

        states.send_replace(serving(51));
        close.send(()).unwrap();
        saver.await.unwrap();
        assert_eq!(stored(dir.path()), Some(51), "at the end");
    }

    #[test]
    fn save_delay_differs_between_observers() {
        let states = watch::Sender::new(None).subscribe();
        let delay_of =
            |id| StateSaver::new(Store::new(Path::new("/")), states.clone(), true, id).save_delay();
        let mut waits: Vec<Duration> = (1..=200).map(delay_of).collect();
        waits.sort();
        assert!(waits[0] >= SAVE_DELAY && waits[199] < SAVE_DELAY + SAVE_JITTER, "{waits:?}");
        waits.dedup();
        assert!(waits.len() > 150, "{waits:?}");
    }
}
