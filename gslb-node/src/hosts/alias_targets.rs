//! Watches the host names that clients get as a CNAME, and that no monitor or flattening looks up.
//!
//! The results move no clients. A name that this node has never found may be private, so only its loss is reported.

use super::HostNames;
use super::warnings::host_warning;
use crate::config::Family;
use crate::context::finding::Finding;
use crate::context::text::first_and_more;
use futures::StreamExt as _;
use gslb_dns_client::stub::Answer;
use gslb_model::{DnsName, EndpointId, Target};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

const INTERVAL: Duration = Duration::from_secs(30);
/// An apply may wait for a lookup.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
const CONCURRENT_LOOKUPS: usize = 8;
const WARNINGS_MAX: usize = 20;

/// Returns the unwatched host names outside the cluster's zones, each with its endpoints.
fn unwatched(state: &State) -> BTreeMap<DnsName, BTreeSet<&EndpointId>> {
    let (watched, mut found) = (state.hosts_in_use(), BTreeMap::<_, BTreeSet<_>>::new());
    for (_, endpoint) in state.config.endpoints() {
        let Target::Alias(host) = &endpoint.target else { continue };
        for name in state.foreign_names_behind(host).into_iter().filter(|it| !watched.contains(it))
        {
            found.entry(name).or_default().insert(&endpoint.id);
        }
    }
    found
}

impl HostNames {
    /// Looks up the unwatched host names regularly, and after each new configuration, until the node stops.
    pub(crate) async fn watch_alias_targets(
        self: Arc<Self>,
        mut states: watch::Receiver<Arc<State>>,
    ) {
        loop {
            let state = Arc::clone(&states.borrow());
            let (names, applied) =
                (BTreeSet::from_iter(unwatched(&state).into_keys()), state.config_index);
            drop(state);
            self.alias_targets.lock().retain(|name, _| names.contains(name));
            let lookups = futures::stream::iter(names);
            lookups
                .for_each_concurrent(CONCURRENT_LOOKUPS, |name| self.check_alias_target(name))
                .await;
            let is_applied =
                async { states.wait_for(|it| it.config_index != applied).await.is_ok() };
            if timeout(INTERVAL, is_applied).await == Ok(false) {
                return;
            }
        }
    }

    async fn check_alias_target(&self, name: DnsName) {
        let Some(answer) = self.answer_now(&name, Family::Ipv4).await else { return };
        let mut exists = self.alias_targets.lock();
        if answer != Answer::NxDomain || exists.contains_key(&name) {
            exists.insert(name, answer != Answer::NxDomain);
        }
    }

    async fn answer_now(&self, name: &DnsName, family: Family) -> Option<Answer> {
        let deadline = Instant::now() + LOOKUP_TIMEOUT;
        Some(self.resolver.get()?.look_up_family(name, family, deadline).await.ok()?.0)
    }

    /// Looks up the addresses of a name once.
    pub(crate) async fn addresses_now(&self, name: &DnsName) -> Vec<IpAddr> {
        let answers =
            futures::future::join_all(Family::ALL.map(|it| self.answer_now(name, it))).await;
        let addresses = |answer| if let Answer::Addresses(all) = answer { Some(all) } else { None };
        answers.into_iter().flatten().filter_map(addresses).flatten().collect()
    }

    pub(super) fn deleted_alias_warnings(&self, state: &State) -> Vec<Finding> {
        let exists = self.alias_targets.lock().clone();
        if exists.values().all(|exists| *exists) {
            return Vec::new();
        }
        let deleted =
            unwatched(state).into_iter().filter(|(name, _)| exists.get(name) == Some(&false));
        let warning = |(name, endpoints): (DnsName, BTreeSet<_>)| {
            let endpoints = first_and_more(&endpoints);
            let problem = format!(
                "{name} no longer exists, but clients of {endpoints} still get a CNAME to it"
            );
            let advice = "Correct the endpoint, or give it a monitor so that its clients fail over";
            host_warning("deleted", problem).object(name).advice(advice)
        };
        deleted.take(WARNINGS_MAX).map(warning).collect()
    }
}
