//! Looks up one host name with the resolvers of this node.

use crate::config::DnsServer;
use gslb_model::DnsName;
use gslb_sync::IgnorePoison;
use hickory_resolver::TokioResolver;
use hickory_resolver::config::{
    ConnectionConfig, LookupIpStrategy, NameServerConfig, ResolverConfig,
};
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::net::{DnsError, NetError};
use hickory_resolver::proto::op::ResponseCode;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// Maximum number of concurrent lookups, for the periodic lookups and for each check of a change.
pub(super) const MAX_CONCURRENT_LOOKUPS: usize = 64;
/// Interval at which the system's resolver configuration is reloaded.
const RELOAD_INTERVAL: Duration = Duration::from_secs(60);

pub(super) const NO_SUCH_NAME: &str = "it does not exist";
pub(super) const NO_ADDRESSES: &str = "it has no addresses";

/// The outcome of one lookup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Answer {
    Addresses { addresses: BTreeSet<IpAddr>, ttl: Duration },
    NxDomain,
    NoData,
    Failed(String),
}

impl Answer {
    fn from_error(error: &NetError) -> Self {
        match error {
            error if error.is_nx_domain() => Self::NxDomain,
            NetError::Dns(DnsError::NoRecordsFound(no_records)) => match no_records.response_code {
                ResponseCode::NoError => Self::NoData,
                code => Self::Failed(format!("the resolver returned {code}")),
            },
            NetError::Dns(DnsError::ResponseCode(code)) => {
                Self::Failed(format!("the resolver returned {code}"))
            }
            error => Self::Failed(error.to_string()),
        }
    }
}

pub(super) struct Resolver {
    servers: Vec<DnsServer>,
    /// The cached resolver and the time at which it was created.
    current: Mutex<Option<(Instant, TokioResolver)>>,
}

impl Resolver {
    pub(super) fn new(servers: Vec<DnsServer>) -> Self {
        Self { servers, current: Mutex::default() }
    }

    pub(super) async fn look_up(&self, name: &DnsName) -> Answer {
        let found = match self.current() {
            Ok(resolver) => resolver.lookup_ip(name.to_string()).await,
            Err(error) => Err(error),
        };
        match found {
            Ok(found) => Answer::Addresses {
                addresses: found.iter().collect(),
                ttl: found.valid_until().saturating_duration_since(Instant::now().into_std()),
            },
            Err(error) => Answer::from_error(&error),
        }
    }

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
