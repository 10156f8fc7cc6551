//! Adds a note to the preview of a change that would make the loss of a region worse.

use crate::capacity::Capacity;
use crate::context::text::first_and_more;
use gslb_api::{LossChange, PlanReply};
use gslb_consensus::background::{Priority, on_thread};
use gslb_data_path::demand::region_loss::{
    LossInputs, forecast_losses, new_single_region_pools, worsened_case,
};
use gslb_state::State;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Longest time that a preview waits for the comparison.
const TIMEOUT: Duration = Duration::from_secs(4);

#[derive(Default)]
struct Comparison {
    worsened: Option<LossChange>,
    notes: Vec<String>,
}

impl Capacity {
    /// Adds the effect of a change on the forecast to `plan`. The caller must hold no turn that a change waits for.
    pub(crate) async fn preview_region_loss(&self, states: [State; 2], plan: &mut PlanReply) {
        match self.compare_forecasts(states).await {
            Ok(Comparison { worsened, notes }) => {
                plan.region_loss = worsened;
                plan.notes.extend(notes);
            }
            Err(cause) => {
                plan.notes.push(format!("the effect on losing a region is unknown: {cause}"));
            }
        }
    }

    async fn compare_forecasts(&self, states: [State; 2]) -> Result<Comparison, &'static str> {
        let latest = self.latest_forecast().map_err(|unavailable| unavailable.cause)?;

        let comparison = async {
            let turn = Arc::clone(&self.losses.preview_turn).lock_owned().await;
            let work = move || {
                let _turn = turn;
                compare(&states, &latest.inputs)
            };
            on_thread(Priority::Low, work).await.ok()
        };
        timeout(TIMEOUT, comparison)
            .await
            .ok()
            .flatten()
            .ok_or("the forecast did not finish in time")
    }
}

fn compare(states @ [state, _]: &[State; 2], inputs: &LossInputs) -> Comparison {
    let [now, after] = states.each_ref().map(|state| forecast_losses(state, inputs));
    let worsened = worsened_case(&now, &after);
    let mut notes = Vec::from_iter(worsened.as_ref().map(describe));
    let pools = new_single_region_pools(state, &now, &after);
    if !pools.is_empty() {
        let pools = first_and_more(&pools);
        notes.push(format!("after this change, pool {pools} would depend on a single region"));
    }
    Comparison { worsened, notes }
}

fn describe(LossChange { now, after }: &LossChange) -> String {
    let [old, new] = [now, after].map(|case| case.verdict.describe(case.until_ms));
    let region = after.region.as_deref().unwrap_or_default();
    let verdicts = match old == new {
        true => format!("Before the change: {}", now.cause),
        false => format!("Can lose {region}: {new} (before the change: {old})"),
    };
    format!("this makes losing a region worse: {}. {verdicts}", after.cause)
}
