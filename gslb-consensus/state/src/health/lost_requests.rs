//! The endpoints whose monitor has lost what it sends, in a restore without the cluster key.
//!
//! A probe without the password would fail everywhere, so these endpoints are not probed until an apply brings the
//! value back.

use super::Health;
use crate::State;
use gslb_model::document::has_lost_request;
use gslb_model::{EndpointId, Feature};
use std::sync::Arc;

impl State {
    /// Returns whether an endpoint's monitor, or a monitor that it combines, has lost what it sends.
    pub(super) fn lacks_request(&self, endpoint: &EndpointId) -> bool {
        if !self.has(Feature::HiddenRequests) {
            return false;
        }
        let Some(monitor) = self.config.monitor_by_endpoint(endpoint) else { return false };
        self.config.leaves(monitor).into_iter().any(|leaf| has_lost_request(leaf))
    }

    /// Drops the failures of the endpoints whose monitor has lost what it sends, because no probe could end them. An
    /// elected leader stays the leader.
    pub fn assume_unprobed_endpoints_up(&mut self) {
        let config = Arc::clone(&self.config);
        for (_, endpoint) in config.endpoints() {
            let id = &endpoint.id;
            if !self.lacks_request(id) {
                continue;
            }

            if let Some(old) = self.health.agreed.get(id) {
                let since_ms = if old.up { old.since_ms } else { self.time_ms };
                let health = Health { election: old.election, ..Health::new(true, since_ms) };
                Arc::make_mut(&mut self.health).agreed.insert(id.clone(), health);
            }
            Arc::make_mut(&mut self.awaiting_verdict).remove(id);
            Arc::make_mut(&mut self.address_health).remove(id);
            Arc::make_mut(&mut self.excluded_addresses).remove(id);
            Arc::make_mut(&mut self.server_shares).remove(id);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::Generation;
    use crate::bench::Bench;
    use gslb_model::EndpointId;
    use gslb_model::document::{Secrecy, hide};
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    fn traffic_file() -> String {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.monitor("m", "tcp").value("port", 6379).string("send", "AUTH hunter2");
        file.pool("cache").monitor("m");
        file.endpoint("a", "fra").address("192.0.2.1");
        file.endpoint("b", "fra").address("192.0.2.2");
        file.finish()
    }

    #[test]
    fn endpoint_is_up_and_unprobed_until_the_value_is_applied() {
        let id: EndpointId = "a".parse().unwrap();
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        bench.vote(1, true, &["b"]);
        bench.vote(1, false, &["a"]);
        assert!(!bench.state.health.is_up(&id) && !bench.state.is_probe_paused(&id));

        hide(Arc::make_mut(&mut bench.state.config), |_| Secrecy::Requests);
        bench.state.assume_unprobed_endpoints_up();
        bench.vote(1, false, &["a"]);
        assert!(bench.state.health.is_up(&id) && bench.state.is_probe_paused(&id));

        bench.put(&traffic_file());
        assert!(!bench.state.is_probe_paused(&id));
    }

    #[test]
    fn audit_text_hides_requests_from_generation_21() {
        let settings = "[[monitors]]\nid = \"m\"\nkind = \"agent\"\nport = 9\nsend = \"hunter2\"\n";
        for (generation, is_shown) in [(Generation::TWENTIETH, true), (Generation::NEWEST, false)] {
            let bench = Bench::new(generation, 1, settings);
            assert_eq!(bench.last_audit_entry().after.contains("hunter2"), is_shown);
        }
    }
}
