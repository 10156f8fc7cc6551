//! Compares the answers before and after a change, for its preview.

use super::Changes;
use crate::context::Result;
use crate::context::budget::run_low_priority;
use crate::members::name_servers::NodeHosts;
use gslb_api::AnswerChanges;
use gslb_data_path::compare::{Comparison, compare_all_answers};
use gslb_state::State;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// How long the preview of a harmless change waits for the query rates of the other nodes.
const DEMAND_TIMEOUT: Duration = Duration::from_secs(1);

/// Compares the answers of two states. Returns the comparison, and its report with the recent query rates.
pub(crate) async fn compare_for_preview(
    changes: &Changes,
    before: &Arc<State>,
    after: State,
) -> Result<(Comparison, AnswerChanges)> {
    let (failed, old) = ("cannot compare the answers", Arc::clone(before));
    let nodes = NodeHosts::new(&changes.context, before, changes.dns.addresses());
    let compare = move || {
        let mut comparison = compare_all_answers(&old, &after);
        comparison.check_name_servers(&old, &after, |host| nodes.contains(host));
        comparison
    };
    let comparison = run_low_priority(failed, compare).await?;
    if comparison.is_empty() {
        return Ok((comparison, AnswerChanges::default()));
    }
    // The rates decide whether a loss is refused, so the preview must use the same rates as the commit.
    let demand = changes.capacity.fresh_demand();
    let demand = match comparison.has_losses() {
        true => Some(demand.await),
        false => timeout(DEMAND_TIMEOUT, demand).await.ok(),
    };
    let (tally, old) = (demand.map(|demand| demand.tally).unwrap_or_default(), Arc::clone(before));
    let report = move || {
        let answers = comparison.with_demand(&tally, &old);
        (comparison, answers)
    };
    run_low_priority(failed, report).await
}
