//! Follows the dynamic records, for the checks that run after a change of them is committed.

use gslb_consensus::raft::Cluster;
use gslb_state::State;
use gslb_state::records::DynamicRecords;
use std::mem;
use std::sync::Arc;
use tokio::sync::watch;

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
}
