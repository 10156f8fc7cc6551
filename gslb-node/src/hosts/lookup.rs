//! Resolves host names repeatedly, each when its TTL expires.

use super::results::HostNames;
use crate::config::DnsServer;
use gslb_model::host_name::HostName;
use gslb_model::{Config, DnsName};
use gslb_state::State;
use gslb_sync::IgnorePoison;
use hickory_resolver::TokioResolver;
use hickory_resolver::config::{
    ConnectionConfig, LookupIpStrategy, NameServerConfig, ResolverConfig,
};
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::net::{DnsError, NetError};
use hickory_resolver::proto::op::ResponseCode;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::{Semaphore, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep};

/// Lower and upper bound on the time between two lookups of a name, regardless of its TTL.
const MIN_INTERVAL: Duration = Duration::from_secs(5);
const MAX_INTERVAL: Duration = Duration::from_secs(300);
/// Maximum number of concurrent lookups.
const MAX_CONCURRENT_LOOKUPS: usize = 64;
/// Interval at which the system's resolver configuration is reloaded.
const RELOAD_INTERVAL: Duration = Duration::from_secs(60);

/// Returns the external host names that must be resolved for a configuration.
pub(crate) fn foreign_names(config: &Config) -> BTreeSet<DnsName> {
    let foreign = |host: &DnsName| match config.host_name(host) {
        HostName::Foreign(name) => Some(name),
        HostName::Own(_) => None,
    };
    config.hosts_to_resolve().into_iter().filter_map(|(_, _, host)| foreign(&host)).collect()
}

/// Keeps resolving the host names that the current configuration needs, until the node stops.
pub async fn run_lookups(
    found: Arc<HostNames>,
    mut states: watch::Receiver<Arc<State>>,
    servers: Vec<DnsServer>,
) {
    let resolver = Arc::new(Resolver { servers, current: Mutex::default() });
    let permits = Arc::new(Semaphore::new(MAX_CONCURRENT_LOOKUPS));
    let (mut tasks, mut running) = (JoinSet::new(), BTreeMap::<DnsName, AbortHandle>::new());
    loop {
        let state = Arc::clone(&states.borrow_and_update());
        let names = foreign_names(&state.config);
        found.set_names(&names, &state.hosts);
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
        let is_new = |now: &Arc<State>| !Arc::ptr_eq(&now.config, &state.config);
        if states.wait_for(is_new).await.is_err() {
            return;
        }
    }
}

async fn look_up(
    host_names: Arc<HostNames>,
    resolver: Arc<Resolver>,
    permits: Arc<Semaphore>,
    name: DnsName,
) {
    loop {
        let Ok(permit) = permits.acquire().await else { return };
        let answer = match resolver.current() {
            Ok(resolver) => resolver.lookup_ip(name.to_string()).await,
            Err(error) => Err(error),
        };
        drop(permit);
        let pause = match answer {
            Ok(found) => {
                let pause =
                    found.valid_until().saturating_duration_since(Instant::now().into_std());
                host_names.record_answer(&name, Some(found.iter().collect()));
                pause
            }
            Err(error) if error.is_nx_domain() => {
                host_names.record_answer(&name, None);
                MIN_INTERVAL
            }
            // A failed lookup keeps the previously resolved addresses.
            Err(error) => {
                host_names.record_failure(&name, describe_error(&error));
                MIN_INTERVAL
            }
        };
        sleep(pause.clamp(MIN_INTERVAL, MAX_INTERVAL)).await;
    }
}

fn describe_error(error: &NetError) -> String {
    match error {
        NetError::Dns(DnsError::NoRecordsFound(no_records))
            if no_records.response_code == ResponseCode::NoError =>
        {
            "it has no addresses".to_owned()
        }
        NetError::Dns(DnsError::NoRecordsFound(no_records)) => {
            format!("the resolver returned {}", no_records.response_code)
        }
        error => error.to_string(),
    }
}

struct Resolver {
    servers: Vec<DnsServer>,
    /// The cached resolver and the time at which it was created.
    current: Mutex<Option<(Instant, TokioResolver)>>,
}

impl Resolver {
    fn current(&self) -> Result<TokioResolver, NetError> {
        let mut current = self.current.lock().ignore_poison();
        if let Some((since, resolver)) = &*current
            && since.elapsed() < RELOAD_INTERVAL
        {
            return Ok(resolver.clone());
        }
        let resolver = self.build()?;
        *current = Some((Instant::now(), resolver.clone()));
        Ok(resolver)
    }

    fn build(&self) -> Result<TokioResolver, NetError> {
        let named = self.servers.iter().filter_map(|server| match server {
            DnsServer::System => None,
            DnsServer::At(address) => Some(address),
        });
        let server = |address: &std::net::SocketAddr| {
            let transports = [ConnectionConfig::udp(), ConnectionConfig::tcp()];
            let transports = transports.map(|mut transport| {
                transport.port = address.port();
                transport
            });
            NameServerConfig::new(address.ip(), true, transports.into())
        };
        let servers: Vec<NameServerConfig> = named.map(server).collect();
        let mut builder = if servers.is_empty() {
            TokioResolver::builder_tokio()?
        } else {
            let config = ResolverConfig::from_name_servers(servers);
            TokioResolver::builder_with_config(config, TokioRuntimeProvider::default())
        };
        let options = builder.options_mut();
        options.ip_strategy = LookupIpStrategy::Ipv4AndIpv6;
        // No cache is needed, because each name is only looked up when its TTL expires.
        options.cache_size = 0;
        builder.build()
    }
}
