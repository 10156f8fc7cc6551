//! Checks whether this node's network works, for use while no other node can confirm its probe results.

use futures::stream::{FuturesUnordered, StreamExt};
use gslb_model::{EndpointId, Monitor};
use gslb_state::State;
use std::collections::BTreeSet;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

use super::check::Prober;
use super::references::Hosts;
use super::target::{Target, targets};
use super::tls::TlsSettings;

/// Time after which an endpoint that has not responded counts as unreachable.
const WITHIN: Duration = Duration::from_secs(3);

/// Tests this node's own network, using reference hosts or endpoints.
pub struct Network {
    references: Hosts,
    tls: Arc<TlsSettings>,
}

impl Network {
    pub fn new(references: Hosts, tls: Arc<TlsSettings>) -> Self {
        Self { references, tls }
    }

    /// Returns whether a reference host is reachable. Without usable references, returns whether any of `endpoints`
    /// passes a probe now.
    pub async fn is_well(&self, state: &State, endpoints: &BTreeSet<EndpointId>) -> bool {
        if let Some(is_reached) = self.references.reach().await {
            return is_reached;
        }
        let mine = |endpoint: &EndpointId, _: &Monitor| endpoints.contains(endpoint);
        let targets = targets(state, &mine);
        // Some endpoints cannot be tested here, so assume that the network works: a push endpoint has recently sent a
        // heartbeat, and an endpoint with an inverted monitor is not expected to respond.
        let is_asked = |of: &Target| of.monitor.check.is_sent() && !of.monitor.invert;
        if targets.values().any(|target| !is_asked(target)) {
            return true;
        }
        let probers: Vec<Prober> =
            targets.values().map(|target| Prober::new(target, &self.tls)).collect();
        let probes: FuturesUnordered<_> = probers.iter().map(Prober::probe).collect();
        let passed = probes.any(|observation| ready(observation.ok));
        timeout(WITHIN, passed).await.unwrap_or(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::declared;
    use std::net::TcpListener;

    #[tokio::test]
    async fn a_reference_or_without_any_an_endpoint_shows_that_the_network_is_well() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let there = server.local_addr().unwrap().port();
        let text = format!(
            "[[regions]]\nid = \"eu\"\n[[monitors]]\nid = \"m\"\nkind = \"tcp\"\nport = {there}\n\
             [[monitors]]\nid = \"p\"\nkind = \"push\"\n\
             [[pools]]\nid = \"web\"\nmonitor = \"m\"\nendpoints = [\n\
             {{ id = \"there\", region = \"eu\", address = \"192.0.2.1\", probe = \"127.0.0.1\" }},\n\
             {{ id = \"gone\", region = \"eu\", address = \"192.0.2.2\", probe = \"127.0.0.1:1\" }},\n]\n\
             [[pools]]\nid = \"own\"\nmonitor = \"p\"\nendpoints = [\n\
             {{ id = \"beats\", region = \"eu\", address = \"192.0.2.3\" }},\n]\n"
        );
        let state = State { config: declared(&text), ..State::default() };
        // Port 1 on loopback is closed, and a refused connection counts as a response from a reference.
        let reached = Hosts::new(vec!["127.0.0.1:1".to_owned()]);
        reached.clone().learn().await;
        let (with, without) = (
            Network::new(reached, Arc::default()),
            Network::new(Hosts::new(Vec::new()), Arc::default()),
        );
        for (network, endpoints, is_well) in [
            (&with, &["gone"][..], true),
            (&with, &[], true),
            (&without, &[], false),
            (&without, &["gone"], false),
            (&without, &["gone", "there"], true),
            (&without, &["beats"], true),
        ] {
            let ids = endpoints.iter().map(|id| id.parse().unwrap()).collect();
            assert_eq!(network.is_well(&state, &ids).await, is_well, "{endpoints:?}");
        }
        let lost = Network::new(Hosts::lost(), Arc::default());
        assert!(!lost.is_well(&state, &["there".parse().unwrap()].into()).await);
    }
}
