//! Heartbeats from endpoints that have a push monitor.

use super::observation::{Observation, Passed};
use super::stopwatch::within;
use gslb_model::document::units::format_ms;
use gslb_model::{EndpointId, Monitor};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

#[derive(Debug, Default)]
pub struct Heartbeats {
    known: Mutex<BTreeMap<EndpointId, watch::Sender<u64>>>,
}

impl Heartbeats {
    /// Records a heartbeat. Returns `false` if no push monitor is waiting for this endpoint.
    pub fn beat(&self, endpoint: &EndpointId) -> bool {
        self.with(|known| match known.get(endpoint) {
            Some(heartbeat) => {
                heartbeat.send_modify(|count| *count += 1);
                true
            }
            None => false,
        })
    }

    /// Subscribes to the heartbeat counter of an endpoint.
    pub(super) fn watch(&self, endpoint: &EndpointId) -> watch::Receiver<u64> {
        self.with(|known| {
            known.entry(endpoint.clone()).or_insert_with(|| watch::Sender::new(0)).subscribe()
        })
    }

    /// Removes the endpoints that no probe task is waiting for any more.
    pub(super) fn sweep(&self) {
        self.with(|known| known.retain(|_, heartbeat| heartbeat.receiver_count() > 0));
    }

    fn with<T>(&self, act: impl FnOnce(&mut BTreeMap<EndpointId, watch::Sender<u64>>) -> T) -> T {
        act(&mut self.known.lock())
    }
}

/// Waits for the next heartbeat, for at most the monitor's interval.
pub(super) async fn wait_for_heartbeat(
    mut beats: watch::Receiver<u64>,
    monitor: Arc<Monitor>,
) -> Observation {
    let observation =
        match within(Duration::from_millis(monitor.interval_ms), None, pin!(beats.changed())).await
        {
            (Some(_), _) => Observation::passed(Passed::with_reason("heartbeat"), Duration::ZERO),
            (None, _) => Observation::failed(
                format!("no heartbeat within {}", format_ms(monitor.interval_ms)),
                Duration::ZERO,
            ),
        };
    if monitor.invert { observation.inverted() } else { observation }
}
