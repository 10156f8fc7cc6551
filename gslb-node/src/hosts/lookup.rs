//! Resolves the A and the AAAA records of host names repeatedly, each when their TTL expires.

use super::resolver::{MAX_CONCURRENT_LOOKUPS, Resolver};
use super::results::HostNames;
use crate::config::{DnsServer, Family};
use gslb_model::DnsName;
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep};

/// Upper bound on the duration of one lookup, with all its servers, attempts and CNAMEs.
const LOOKUP_DURATION_MAX: Duration = Duration::from_secs(120);

/// The host names in use, cached for as long as their inputs stay the same.
#[derive(Default)]
pub(super) struct NamesInUse {
    /// A state that has only the inputs from which `names` was computed.
    source: State,
    pub(super) names: BTreeSet<DnsName>,
}

impl NamesInUse {
    fn is_current(&self, state: &State) -> bool {
        Arc::ptr_eq(&self.source.config, &state.config)
            && Arc::ptr_eq(&self.source.previous_targets, &state.previous_targets)
            && Arc::ptr_eq(&self.source.own_hosts, &state.own_hosts)
    }

    /// Recomputes the names if necessary. Returns whether they were recomputed.
    pub(super) fn update(&mut self, state: &State) -> bool {
        let is_stale = !self.is_current(state);
        if is_stale {
            self.source = state.host_inputs();
            self.names = state.hosts_in_use();
        }
        is_stale
    }

    /// Waits for a state in which other names may be in use. Never returns after the node has stopped.
    pub(super) async fn changed(&self, states: &mut watch::Receiver<Arc<State>>) {
        if states.wait_for(|state| !self.is_current(state)).await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

/// Keeps resolving the host names that are in use or still have committed addresses, until the node stops.
pub async fn run_lookups(
    found: Arc<HostNames>,
    mut states: watch::Receiver<Arc<State>>,
    servers: Vec<DnsServer>,
) {
    let resolver = Arc::clone(found.resolver.get_or_init(|| Arc::new(Resolver::new(servers))));
    // Separate permits keep unanswered AAAA queries from delaying the A queries.
    let permits = Arc::new(Family::ALL.map(|_| Semaphore::new(MAX_CONCURRENT_LOOKUPS)));
    let (mut tasks, mut running) = (JoinSet::new(), BTreeMap::<DnsName, AbortHandle>::new());
    let mut in_use = NamesInUse::default();
    loop {
        let state = Arc::clone(&states.borrow_and_update());
        in_use.update(&state);
        let hosts = Arc::clone(&state.hosts);
        drop(state);
        let names: BTreeSet<DnsName> = in_use.names.iter().chain(hosts.keys()).cloned().collect();
        found.set_names(&names, &hosts);
        running.retain(|name, task| {
            let stays = names.contains(name);
            if !stays {
                task.abort();
            }
            stays
        });
        for name in names {
            running.entry(name.clone()).or_insert_with(|| {
                let (found, resolver) = (Arc::clone(&found), Arc::clone(&resolver));
                tasks.spawn(look_up(found, resolver, Arc::clone(&permits), name))
            });
        }
        while tasks.try_join_next().is_some() {}
        let is_new = |now: &Arc<State>| !in_use.is_current(now) || !Arc::ptr_eq(&now.hosts, &hosts);
        if states.wait_for(is_new).await.is_err() {
            return;
        }
    }
}

async fn look_up(
    host_names: Arc<HostNames>,
    resolver: Arc<Resolver>,
    permits: Arc<[Semaphore; 2]>,
    name: DnsName,
) {
    let [v4, v6] = &*permits;
    tokio::join!(
        look_up_family(&host_names, &resolver, v4, &name, Family::Ipv4),
        look_up_family(&host_names, &resolver, v6, &name, Family::Ipv6),
    );
}

async fn look_up_family(
    host_names: &HostNames,
    resolver: &Resolver,
    permits: &Semaphore,
    name: &DnsName,
    family: Family,
) {
    loop {
        let Ok(permit) = permits.acquire().await else { return };
        let deadline = Instant::now() + LOOKUP_DURATION_MAX;
        // Boxing keeps the task of each name small between its lookups.
        let answer = Box::pin(resolver.look_up_family(name, family, deadline)).await;
        drop(permit);
        sleep(host_names.record(name, family, answer)).await;
    }
}
