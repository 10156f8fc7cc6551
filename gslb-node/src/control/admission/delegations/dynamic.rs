//! Checks the delegations that changes of dynamic records affect, and logs their problems. It runs on the leader.
//!
//! This is the only check for DNS updates, whose responses do not wait for queries.

use super::records::changed_delegations;
use super::{Changes, examine};
use gslb_consensus::background::{Priority, on_thread};
use gslb_state::State;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Interval between two comparisons. It bounds the work that a stream of DNS updates causes.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) async fn watch(changes: &Changes) {
    let cluster = &changes.context.cluster;
    let mut checked = Arc::clone(&cluster.state().dynamic_records);
    loop {
        sleep(POLL_INTERVAL).await;
        let now = cluster.state();
        if Arc::ptr_eq(&checked, &now.dynamic_records) {
            continue;
        }

        let previous = std::mem::replace(&mut checked, Arc::clone(&now.dynamic_records));
        let compare = move || {
            let before = State { dynamic_records: previous, ..State::clone(&now) };
            changed_delegations(&before, &now)
        };
        let changed = on_thread(Priority::Low, compare).await.unwrap_or_default();
        if changed.is_empty() {
            continue;
        }

        let demand = changes.features.capacity.demand_since(Instant::now()).await;
        let results = examine(changes, &changed, &demand).await;
        for problem in results.problems {
            tracing::warn!(problem = problem.text, "dynamic records changed a delegation");
        }
        for note in results.unchecked {
            tracing::info!(note = note.problem, "dynamic records changed a delegation");
        }
    }
}
