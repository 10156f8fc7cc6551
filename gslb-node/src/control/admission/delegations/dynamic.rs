//! Checks the delegations that changes of dynamic records affect, and logs their problems. It runs on the leader.
//!
//! This is the only check for DNS updates, whose responses do not wait for queries.

use super::records::changed_delegations;
use super::{Changes, examine};
use crate::context::record_changes::{RecordChange, RecordChanges};
use gslb_consensus::background::{Priority, on_thread};
use std::time::Duration;
use tokio::time::Instant;

/// The time without changes after which the check runs. One change can take several DNS updates, such as one that
/// removes the old NS records and one that adds the new ones.
const QUIET: Duration = Duration::from_secs(5);
/// The longest time for which a stream of DNS updates postpones the check.
const DELAY_MAX: Duration = Duration::from_secs(60);

pub(crate) async fn watch(changes: &Changes) {
    let mut records = RecordChanges::new(&changes.context.cluster);
    while let Some(change) = records.next_settled(QUIET, DELAY_MAX).await {
        check(changes, change).await;
    }
}

async fn check(changes: &Changes, RecordChange { before, after }: RecordChange) {
    let compare = move || changed_delegations(&before, &after);
    let changed = on_thread(Priority::Low, compare).await.unwrap_or_default();
    if changed.is_empty() {
        return;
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
