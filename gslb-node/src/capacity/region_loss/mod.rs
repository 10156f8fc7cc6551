//! Forecasts whether the cluster can lose any one region. Each serving member computes its own forecast.
//!
//! ```text
//! state, demand of all nodes, load history -> background -> latest forecast -> status, API, metrics
//!                                                               `-> its inputs -> preview of a change
//! ```
//!
//! Readers get only the latest result, and the computation holds no lock that a change needs.

mod background;
pub(crate) mod metrics;
mod preview;

use super::Capacity;
use crate::context::consistency::has_lost_quorum;
use axum::Json;
use background::SteeringSettings;
use gslb_api::{LossSummary, LossUnknown, RegionLossReply};
use gslb_clock as clock;
use gslb_data_path::demand::region_loss::{LossInputs, WeekLoads};
use gslb_state::State;
use gslb_sync::IgnorePoison;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::Instant;

/// Age at which a forecast is no longer reported.
const AGE_MAX: Duration = Duration::from_secs(300);

#[derive(Default)]
pub(super) struct LossForecasts {
    /// A summary of the history files, so that they are read only once.
    pub(super) history: Mutex<WeekLoads>,
    latest: Mutex<Option<Arc<Forecast>>>,
    /// Limits previews to one thread, including previews whose request has timed out.
    preview_turn: Arc<tokio::sync::Mutex<()>>,
}

struct Forecast {
    started: Instant,
    settings: SteeringSettings,
    inputs: LossInputs,
    reply: Arc<RegionLossReply>,
}

/// The reason why a node has no usable forecast.
struct Unavailable {
    reason: LossUnknown,
    cause: &'static str,
}

const PENDING: Unavailable =
    Unavailable { reason: LossUnknown::Pending, cause: "the forecast is being computed" };

impl Capacity {
    /// Returns the weakest case, or `None` if there are no steered names.
    pub(crate) fn loss_summary(&self, state: &State) -> Option<LossSummary> {
        (!state.config.names.is_empty()).then(|| self.loss_reply(state).summary.clone())
    }

    /// Returns the latest forecast, unless an operator has changed the steering since.
    fn loss_reply(&self, state: &State) -> Arc<RegionLossReply> {
        let Unavailable { reason, cause } = match self.latest_forecast() {
            Ok(latest) if latest.settings.are_those_of(state) => return Arc::clone(&latest.reply),
            Ok(_) => PENDING,
            Err(unavailable) => unavailable,
        };
        Arc::new(RegionLossReply::unknown(reason, cause, clock::unix_ms()))
    }

    fn latest_forecast(&self) -> Result<Arc<Forecast>, Unavailable> {
        let context = &self.context;
        if context.identity.observer || context.identity.witness || context.was_removed() {
            let cause = "only members that answer DNS queries compute the forecast";
            return Err(Unavailable { reason: LossUnknown::NotMember, cause });
        }
        if has_lost_quorum(&context.cluster.status()) {
            let cause = "without a quorum, the health of the regions may be outdated";
            return Err(Unavailable { reason: LossUnknown::NoQuorum, cause });
        }
        let latest = self.losses.latest.lock().ignore_poison().clone().ok_or(PENDING)?;
        if latest.started.elapsed() > AGE_MAX {
            let cause = "the last forecast is more than 5 minutes old";
            return Err(Unavailable { reason: LossUnknown::Stale, cause });
        }
        Ok(latest)
    }
}

/// `GET /v1/region-loss`: returns the predicted effect of losing each region, now and over the next 24 hours.
pub(crate) async fn region_loss(capacity: Arc<Capacity>) -> Json<RegionLossReply> {
    Json(Arc::unwrap_or_clone(capacity.loss_reply(&capacity.context.cluster.effective_state())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::tests::test_node::TestNode;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn outdated_forecast_is_unknown() {
        let node = TestNode::with_traffic().await;
        let (capacity, state) = (&node.control.features.capacity, node.cluster.state());
        let reason = |state: &State| capacity.loss_summary(state).unwrap().unknown;
        let publish = |age: Duration| {
            *capacity.losses.latest.lock().unwrap() = Some(Arc::new(Forecast {
                started: Instant::now() - age,
                settings: SteeringSettings::new(&state),
                inputs: LossInputs::default(),
                reply: Arc::default(),
            }));
        };
        assert_eq!(reason(&state), Some(LossUnknown::Pending));
        publish(AGE_MAX / 2);
        assert_eq!(reason(&state), None);
        let changed = State { config_index: state.config_index + 1, ..State::clone(&state) };
        assert_eq!(reason(&changed), Some(LossUnknown::Pending));
        publish(AGE_MAX + Duration::from_secs(1));
        assert_eq!(reason(&state), Some(LossUnknown::Stale));
    }
}
