//! Checks whether this node's network works, for use while no other node can confirm its probe results.

use futures::stream::{FuturesUnordered, StreamExt};
use gslb_model::{EndpointId, Monitor};
use gslb_state::State;
use gslb_state::served::{Connectivity, Failure, OwnResults};
use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

use super::check::Prober;
use super::references::ReferenceCheck;
use super::target::{Target, targets};
use super::tls::TlsSettings;

/// Time after which an endpoint that has not responded counts as unreachable.
const REACH_TIMEOUT: Duration = Duration::from_secs(3);

/// Number of endpoints per region that a check without references probes.
const CHECKED_PER_REGION: usize = 2;

/// Tests this node's own network, using reference hosts or endpoints.
pub struct Network {
    references: ReferenceCheck,
    tls: Arc<TlsSettings>,
}

impl Network {
    pub fn new(references: ReferenceCheck, tls: Arc<TlsSettings>) -> Self {
        Self { references, tls }
    }

    /// Tests whether a reference is reachable. Without usable references, new failures count only if one of them is a
    /// refusal, or if another endpoint passes a probe now.
    pub async fn check(&self, served: &State, results: &OwnResults) -> Connectivity {
        match (self.references)().await {
            Some(true) => return Connectivity::ReachesReference,
            Some(false) => return Connectivity::Broken,
            None => {}
        }
        let (mut failures, mut passing) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
        for (subject, result) in results {
            if result.failure().is_some() {
                let is_known = served.is_committed_down(subject)
                    || served.held.contains_key(&subject.endpoint);
                failures.extend(result.failure().filter(|_| !is_known));
            } else if result.passes()
                && let Some((_, endpoint)) = served.config.endpoint(&subject.endpoint)
            {
                passing.entry(&endpoint.region).or_default().push(&endpoint.id);
            }
        }
        let sample = passing
            .values()
            .flat_map(|all| all.iter().take(CHECKED_PER_REGION))
            .map(|id| (*id).clone())
            .collect();
        let works = failures.is_empty()
            || failures.contains(&Failure::Refusal)
            || failures.contains(&Failure::ServerError)
            || self.reaches_any(served, &sample).await;
        if works { Connectivity::Working } else { Connectivity::Broken }
    }

    async fn reaches_any(&self, state: &State, endpoints: &BTreeSet<EndpointId>) -> bool {
        let mine = |endpoint: &EndpointId, _: &Monitor| endpoints.contains(endpoint);
        let targets = targets(state, &mine);
        // Assume that the network works if one of the endpoints cannot be tested here. An endpoint with a push monitor
        // has recently sent a heartbeat, and an endpoint with an inverted monitor is not expected to respond.
        let is_testable =
            |target: &Target| target.monitor.check.sends_probes() && !target.monitor.invert;
        if targets.values().any(|target| !is_testable(target)) {
            return true;
        }
        // Probe every address of a host name, because the first one may be the address that has failed.
        let at_each_address = |target: &Target| match &target.host {
            Some((_, addresses)) => addresses.iter().map(|address| target.at(*address)).collect(),
            None => vec![target.clone()],
        };
        let targets = targets.values().flat_map(at_each_address);
        let probers: Vec<Prober> = targets.map(|target| Prober::new(&target, &self.tls)).collect();
        let probes: FuturesUnordered<_> = probers.iter().map(Prober::probe).collect();
        let passed = probes.any(|observation| ready(observation.ok));
        timeout(REACH_TIMEOUT, passed).await.unwrap_or(false)
    }
}

#[cfg(test)]
mod live {
    use super::*;
    use crate::probe::ReferenceHosts;
    use crate::probe::parse_config;
    use gslb_state::health::CheckOutcome;
    use gslb_state::served::OwnResult;
    use gslb_test_traffic::TrafficFile;
    use std::net::TcpListener;

    #[tokio::test]
    async fn reference_or_endpoint_proves_network_works() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = server.local_addr().unwrap().port();
        let mut file = TrafficFile::default();
        file.region("eu");
        file.monitor("m", "tcp").value("port", port);
        file.monitor("p", "push");
        file.pool("web").monitor("m");
        file.endpoint("there", "eu").address("192.0.2.1").probe("127.0.0.1");
        file.endpoint("gone", "eu").address("192.0.2.2").probe("127.0.0.1:1");
        file.pool("own").monitor("p");
        file.endpoint("beats", "eu").address("192.0.2.3");
        let state = State { config: parse_config(&file.finish()), ..State::default() };
        // Port 1 on loopback is closed, and a refused connection counts as a response from a reference.
        let reached = ReferenceHosts::new(vec!["127.0.0.1:1".to_owned()]);
        reached.clone().learn().await;
        let (with, without) = (
            Network::new(ReferenceHosts::as_check(&reached), Arc::default()),
            Network::new(
                ReferenceHosts::as_check(&ReferenceHosts::new(Vec::new())),
                Arc::default(),
            ),
        );
        let lost = Network::new(ReferenceHosts::as_check(&ReferenceHosts::lost()), Arc::default());
        let [timeout, refusal] = [Failure::Timeout, Failure::Refusal].map(Some);
        for (network, results, expected) in [
            (&with, &[("gone", timeout)][..], Connectivity::ReachesReference),
            (&lost, &[("there", None)], Connectivity::Broken),
            (&without, &[], Connectivity::Working),
            (&without, &[("gone", timeout)], Connectivity::Broken),
            (&without, &[("gone", refusal)], Connectivity::Working),
            (&without, &[("there", timeout), ("gone", None)], Connectivity::Broken),
            (&without, &[("gone", timeout), ("there", None)], Connectivity::Working),
            (&without, &[("gone", timeout), ("beats", None)], Connectivity::Working),
        ] {
            let result = |&(id, failure): &(&str, _)| {
                let outcome = match failure {
                    Some(failure) => CheckOutcome::Fails(failure, None),
                    None => CheckOutcome::Works(None),
                };
                (id.parse::<EndpointId>().unwrap().into(), OwnResult::from(outcome))
            };
            assert_eq!(
                network.check(&state, &results.iter().map(result).collect()).await,
                expected,
                "{results:?}"
            );
        }
    }
}
