//! The task that keeps the forecast current.

use super::Forecast;
use crate::capacity::Capacity;
use gslb_clock as clock;
use gslb_consensus::background::{Priority, on_thread};
use gslb_data_path::demand::capacities;
use gslb_data_path::demand::region_loss::LossInputs;
use gslb_state::{Revision, State};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Interval between checks for changes of health and steering.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Interval between forecasts while only the demand changes.
const INTERVAL: Duration = Duration::from_secs(10);
/// Longest pause between forecasts. It also applies without capacities, when the demand affects no verdict.
const INTERVAL_MAX: Duration = Duration::from_secs(60);
/// Ratio of the pause after a computation to its duration, which limits the task to 5 % of a core.
const PAUSE_FACTOR: u32 = 19;
/// Replaces [`PAUSE_FACTOR`] while only health changes, because some endpoint of a large cluster always flaps.
const HEALTH_PAUSE_FACTOR: u32 = 199;

/// The settings with which operators steer traffic.
pub(super) struct SteeringSettings {
    config: Revision,
    /// A state with only the overrides, weights, splits and drills.
    runtime: State,
}

impl SteeringSettings {
    pub(super) fn new(state: &State) -> Self {
        let State { overrides, weights, splits, drills, .. } = state.clone();
        let runtime = State { overrides, weights, splits, drills, ..State::default() };
        Self { config: state.config_revision(), runtime }
    }

    pub(super) fn are_those_of(&self, state: &State) -> bool {
        self.config == state.config_revision()
            && self.runtime.overrides == state.overrides
            && self.runtime.weights == state.weights
            && self.runtime.splits == state.splits
            && self.runtime.drills.running == state.drills.running
    }
}

impl Capacity {
    /// Recomputes the forecast periodically, and after changes of health or steering. Never returns.
    pub(crate) async fn forecast_region_losses(self: Arc<Self>) {
        let files = self.history.clone();
        let read = move || files.last_week(clock::unix_ms() / 1_000);
        match on_thread(Priority::Low, read).await.flatten() {
            Ok(week) => *self.losses.history.lock() = week,
            Err(error) => tracing::warn!(%error, "cannot read the load history"),
        }
        let cluster = &self.context.cluster;
        loop {
            let inputs = self.loss_inputs().await;
            let (state, started) = (cluster.served_state(), Instant::now());
            let (settings, health) = (SteeringSettings::new(&state), Arc::clone(&state.health));
            let interval = if capacities(&state).is_empty() { INTERVAL_MAX } else { INTERVAL };
            let work = move || Forecast::new(&state, inputs, started);
            match on_thread(Priority::Low, work).await {
                Ok(new) => *self.losses.latest.lock() = Some(Arc::new(new)),
                Err(error) => tracing::warn!(%error, "cannot forecast the loss of regions"),
            }
            let health_pause = (started.elapsed() * HEALTH_PAUSE_FACTOR).min(INTERVAL);
            sleep((started.elapsed() * PAUSE_FACTOR).clamp(POLL_INTERVAL, INTERVAL_MAX)).await;
            let is_unchanged = |state: Arc<State>| {
                settings.are_those_of(&state)
                    && (started.elapsed() < health_pause || Arc::ptr_eq(&health, &state.health))
            };
            while started.elapsed() < interval && is_unchanged(cluster.served_state().into()) {
                sleep(POLL_INTERVAL).await;
            }
        }
    }

    async fn loss_inputs(&self) -> LossInputs {
        // Bypass the demand cache, because the overload check of a change waits for its lock.
        let demand = self.collect_demand().await;
        LossInputs {
            missing_nodes: demand.sources.missing.len() + demand.sources.missing_observers,
            tally: demand.tally,
            history: self.losses.history.lock().clone(),
            now_ms: clock::unix_ms(),
        }
    }
}
