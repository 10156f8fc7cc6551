//! Follows the dynamic records, for the checks that run after a change of them is committed.

use gslb_consensus::raft::Cluster;
use gslb_state::State;
use gslb_state::records::DynamicRecords;
use std::mem;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

pub(crate) struct RecordChanges {
    states: watch::Receiver<Arc<State>>,
    known: Arc<DynamicRecords>,
}

/// Two states that differ only in their dynamic records, so that applies and failures play no part in a comparison.
pub(crate) struct RecordChange {
    pub(crate) before: Arc<State>,
    pub(crate) after: Arc<State>,
}

impl RecordChanges {
    pub(crate) fn new(cluster: &Cluster) -> Self {
        let states = cluster.watch();
        let known = Arc::clone(&states.borrow().dynamic_records);
        Self { states, known }
    }

    /// Waits for a change, and returns it together with all others since the last call. Returns `None` once the node
    /// has stopped.
    pub(crate) async fn next(&mut self) -> Option<RecordChange> {
        let has_changed = |state: &Arc<State>| !Arc::ptr_eq(&self.known, &state.dynamic_records);
        let after = Arc::clone(&*self.states.wait_for(has_changed).await.ok()?);

        let dynamic_records = mem::replace(&mut self.known, Arc::clone(&after.dynamic_records));
        let before = Arc::new(State { dynamic_records, ..State::clone(&after) });
        Some(RecordChange { before, after })
    }

    /// Waits for a change, and merges further ones into it until none has come for `quiet`, or for at most `delay_max`.
    /// Returns `None` once the node has stopped.
    pub(crate) async fn next_settled(
        &mut self,
        quiet: Duration,
        delay_max: Duration,
    ) -> Option<RecordChange> {
        let dynamic_records = Arc::clone(&self.known);
        let mut after = self.next().await?.after;

        let deadline = Instant::now() + delay_max;
        while let Ok(later) = timeout_at(deadline.min(Instant::now() + quiet), self.next()).await {
            after = later?.after;
        }

        let before = Arc::new(State { dynamic_records, ..State::clone(&after) });
        Some(RecordChange { before, after })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::sleep;

    #[tokio::test(start_paused = true)]
    async fn updates_are_merged_until_they_pause_or_the_delay_is_over() {
        for (updates, expected_s) in [(1, 5), (2, 9), (100, 30)] {
            let (sender, states) = watch::channel(Arc::new(State::default()));
            let first = Arc::clone(&states.borrow().dynamic_records);
            let mut changes = RecordChanges { states, known: Arc::clone(&first) };
            let updating = sender.clone();
            tokio::spawn(async move {
                for _ in 0..updates {
                    updating.send_replace(Arc::new(State::default()));
                    sleep(Duration::from_secs(4)).await;
                }
            });

            let started = Instant::now();
            let settled = changes.next_settled(Duration::from_secs(5), Duration::from_secs(30));
            let change = settled.await.unwrap();

            assert_eq!(started.elapsed().as_secs(), expected_s);
            assert!(Arc::ptr_eq(&change.before.dynamic_records, &first));
            assert!(Arc::ptr_eq(&change.after.dynamic_records, &sender.borrow().dynamic_records));
        }
    }
}
