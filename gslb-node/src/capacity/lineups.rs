//! The task that lets all predictions of a node share the decision for each group of names.

use super::Capacity;
use gslb_consensus::background::{Priority, on_thread};
use gslb_data_path::outlook::remember_lineups;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// The pause after each state. Meanwhile, predictions decide the groups that newer states have changed.
const PAUSE: Duration = Duration::from_millis(500);

impl Capacity {
    /// Keeps the shared decisions close to the replicated state, until the node stops.
    pub(crate) async fn follow_lineups(self: Arc<Self>) {
        let mut states = self.context.cluster.watch();
        loop {
            let state = Arc::clone(&states.borrow_and_update());
            if let Err(error) = on_thread(Priority::Low, move || remember_lineups(&state)).await {
                tracing::warn!(%error, "cannot share the decisions between predictions");
            }

            sleep(PAUSE).await;
            if states.changed().await.is_err() {
                return;
            }
        }
    }
}
