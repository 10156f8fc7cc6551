//! Heartbeats from endpoints that have a push monitor.

use gslb_model::EndpointId;
use gslb_sync::IgnorePoison;
use std::collections::BTreeMap;
use std::sync::Mutex;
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
        act(&mut self.known.lock().ignore_poison())
    }
}
