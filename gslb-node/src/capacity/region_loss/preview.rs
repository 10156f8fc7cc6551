//! Adds a note to the preview of a change that would make the loss of a region worse.

use crate::capacity::Capacity;
use crate::context::finding::{Finding, texts};
use crate::context::text::first_and_more;
use gslb_api::{LossChange, PlanReply};
use gslb_consensus::background::{Priority, on_thread};
use gslb_data_path::demand::region_loss::{LossForecaster, new_single_region_pools, worsened_case};
use gslb_state::ServedState;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Longest time that a preview waits for the comparison.
const TIMEOUT: Duration = Duration::from_secs(4);

impl Capacity {
    /// Adds the effect of a change on the forecast to `plan`. The caller must hold no turn that a change waits for.
    pub(crate) async fn preview_region_loss(&self, states: [ServedState; 2], plan: &mut PlanReply) {
        let latest = match self.latest_forecast() {
            Ok(latest) => latest,
            Err(unavailable) => return plan.notes.push(unknown_effect(unavailable.cause).text()),
        };
        let comparison = async {
            let turn = Arc::clone(&self.losses.preview_turn).lock_owned().await;
            let work = move || {
                let _turn = turn;
                compare(&states, &latest.forecaster)
            };
            on_thread(Priority::Low, work).await
        };
        let Ok(Ok((worsened, notes))) = timeout(TIMEOUT, comparison).await else {
            return plan.notes.push(unknown_effect("the forecast did not finish in time").text());
        };
        plan.region_loss = worsened;
        plan.notes.extend(texts(&notes));
    }
}

fn unknown_effect(cause: &str) -> Finding {
    Finding::reply(format!("the effect on losing a region is unknown: {cause}"))
}

/// Returns the case that a change makes worse, and the notes for the preview.
fn compare(
    states: &[ServedState; 2],
    forecaster: &LossForecaster,
) -> (Option<LossChange>, Vec<Finding>) {
    let [now, after] = states.each_ref().map(|state| forecaster.forecast(state));
    let worsened = worsened_case(&now, &after);
    let mut notes = Vec::from_iter(worsened.as_ref().map(describe));
    let pools = new_single_region_pools(&states[0], &now, &after);
    if !pools.is_empty() {
        let pools = first_and_more(&pools);
        let problem = format!("after this change, pool {pools} would depend on a single region");
        notes.push(Finding::reply(problem));
    }
    (worsened, notes)
}

fn describe(LossChange { now, after }: &LossChange) -> Finding {
    let [old, new] = [now, after].map(|case| case.verdict.describe(case.until_ms));
    let region = after.region.as_deref().unwrap_or_default();
    let verdicts = match old == new {
        true => format!("Before the change: {}", now.cause),
        false => format!("Can lose {region}: {new} (before the change: {old})"),
    };
    Finding::reply(format!("this makes losing a region worse: {}", after.cause)).advice(verdicts)
}
