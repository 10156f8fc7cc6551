//! Forecasts whether the cluster can lose any one region. Each serving member computes its own forecast.
//!
//! ```text
//! state, demand of all nodes, load history -> background -> latest forecast -> status, API, metrics
//!                                                               `-> its forecaster -> preview of a change
//! ```
//!
//! Readers get only the latest result, and the computation holds no lock that a change needs.

mod background;
mod preview;
pub(crate) mod report;

use super::Capacity;
use crate::context::consistency::has_lost_quorum;
use background::SteeringSettings;
use gslb_api::{LossSummary, LossUnknown, RegionLossReply};
use gslb_clock as clock;
use gslb_data_path::demand::region_loss::{LossForecaster, LossInputs, WeekLoads};
use gslb_model::{PoolId, RegionId};
use gslb_state::State;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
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
    live_regions: BTreeSet<RegionId>,
    replaceable_leaders: BTreeSet<PoolId>,
    forecaster: LossForecaster,
    reply: Arc<RegionLossReply>,
}

impl Forecast {
    fn new(state: &State, inputs: LossInputs, started: Instant) -> Self {
        let forecaster = LossForecaster::new(state, inputs);
        Self {
            started,
            settings: SteeringSettings::new(state),
            live_regions: live_regions(state),
            replaceable_leaders: replaceable_leaders(state),
            reply: forecaster.forecast(state).into(),
            forecaster,
        }
    }

    fn applies_to(&self, state: &State) -> bool {
        self.settings.are_those_of(state)
            && self.live_regions == live_regions(state)
            && self.replaceable_leaders == replaceable_leaders(state)
    }
}

/// Returns the regions with an endpoint that passes its health checks.
fn live_regions(state: &State) -> BTreeSet<RegionId> {
    let mut live = BTreeSet::new();
    for pool in state.config.pools.values() {
        for endpoint in pool.endpoints.iter().filter(|endpoint| pool.is_monitored(endpoint)) {
            if !live.contains(endpoint.physical_region()) && state.health.is_up(&endpoint.id) {
                live.insert(endpoint.physical_region().clone());
            }
        }
    }
    live
}

/// Returns the pools with an elected leader that a standby in another region can replace. The standbys of a new election
/// count as up only after their first probes, which end later than the first forecast for that configuration.
fn replaceable_leaders(state: &State) -> BTreeSet<PoolId> {
    let mut pools = BTreeSet::new();
    for pool in state.config.pools.values().filter(|pool| pool.expects_one()) {
        let Some(leader) = state.leader(pool) else { continue };
        let mut standbys = pool.endpoints.iter().filter(|endpoint| state.can_lead(endpoint));
        if standbys.any(|standby| standby.physical_region() != leader.physical_region()) {
            pools.insert(pool.id.clone());
        }
    }
    pools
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

    /// Returns the latest forecast, unless an operator has changed the steering since, a region has failed or
    /// recovered, or a leader has gained or lost its only possible successor. Single endpoints change too often in a
    /// large cluster to discard the forecast.
    fn loss_reply(&self, state: &State) -> Arc<RegionLossReply> {
        let Unavailable { reason, cause } = match self.latest_forecast() {
            Ok(latest) if latest.applies_to(state) => return Arc::clone(&latest.reply),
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
        let latest = self.losses.latest.lock().clone().ok_or(PENDING)?;
        if latest.started.elapsed() > AGE_MAX {
            let cause = "the last forecast is more than 5 minutes old";
            return Err(Unavailable { reason: LossUnknown::Stale, cause });
        }
        Ok(latest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{TestNode, declared, traffic_file};
    use gslb_state::Health;
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn first_standby_of_a_leader_outdates_the_forecast() {
        let mut file = TrafficFile::extending(traffic_file());
        file.monitor("tcp", "tcp").port(80);
        file.pool("probed").monitor("tcp");
        file.endpoint("probed-1", "iad").address("192.0.2.12");
        file.monitor("http", "http");
        file.pool("elected").monitor("http").string("expect", "one");
        file.endpoint("leader", "fra").address("192.0.2.13");
        file.endpoint("standby", "iad").address("192.0.2.14");
        let mut state = declared(&file.finish());
        let set_standby = |state: &mut State, up| {
            let health = Arc::make_mut(&mut state.health);
            health.agreed.insert("standby".parse().unwrap(), Health::new(up, 1));
        };
        set_standby(&mut state, false);
        state.assume_leaders(None);

        let forecast = Forecast::new(&state, LossInputs::default(), Instant::now());
        assert!(forecast.applies_to(&state));
        set_standby(&mut state, true);
        assert_eq!(forecast.live_regions, live_regions(&state));
        assert!(!forecast.applies_to(&state));
    }

    mod live {
        use super::*;

        #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
        async fn outdated_forecast_is_unknown() {
            let node = TestNode::with_traffic().await;
            let mut file = TrafficFile::extending(traffic_file());
            file.monitor("tcp", "tcp").port(80);
            file.pool("probed").monitor("tcp");
            file.endpoint("probed-1", "fra").address("192.0.2.12");
            let (capacity, mut state) = (&node.control.features.capacity, declared(&file.finish()));
            (state.health, state.degraded_addresses) = Default::default();
            let reason = |state: &State| capacity.loss_summary(state).unwrap().unknown;
            let publish = |age: Duration| {
                let forecast = Forecast::new(&state, LossInputs::default(), Instant::now() - age);
                *capacity.losses.latest.lock() = Some(Arc::new(forecast));
            };
            assert_eq!(reason(&state), Some(LossUnknown::Pending));
            publish(AGE_MAX / 2);
            assert_eq!(reason(&state), Some(LossUnknown::NoCapacity));
            let changed = State { config_index: state.config_index + 1, ..State::clone(&state) };
            assert_eq!(reason(&changed), Some(LossUnknown::Pending));
            let mut failed = State::clone(&state);
            for endpoint in state.config.pools.values().flat_map(|pool| &pool.endpoints) {
                let health = Health::new(endpoint.region.as_str() != "fra", 1);
                Arc::make_mut(&mut failed.health).agreed.insert(endpoint.id.clone(), health);
            }
            assert_eq!(reason(&failed), Some(LossUnknown::Pending));
            publish(AGE_MAX + Duration::from_secs(1));
            assert_eq!(reason(&state), Some(LossUnknown::Stale));
        }
    }
}
