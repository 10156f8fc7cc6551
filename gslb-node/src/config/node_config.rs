//! The settings of a node.

use super::anycast::AnycastConfig;
use super::cookie_secret::CookieSecret;
use super::dns_server::DnsServer;
use super::front::TlsConfig;
use super::query_logs::{DnstapConfig, QueryLogConfig};
use geo::Prefix;
use gslb_consensus::raft::{SpaceLimits, Timers};
use gslb_identity::CertificateFiles;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

#[derive(Clone, Debug)]
pub struct NodeConfig {
    pub file: PathBuf,
    /// The name that the identity must have, if it is given.
    pub name: Option<String>,
    /// Where the node is; empty: the file does not say.
    pub site: String,
    /// Hosts that it reaches if its own network is well, `host:port`.
    pub references: Vec<String>,
    /// What probes show to servers that ask for a certificate.
    pub probe_certificate: Option<CertificateFiles>,
    /// The folder with the node's certificate and key.
    pub identity: PathBuf,
    /// The folder with the log and the snapshots.
    pub data: PathBuf,
    /// Free bytes of the data folder's file system below which the node takes its steps.
    pub space: SpaceLimits,
    /// Cut off from the quorum for so long, the node marks its answers as stale.
    pub stale_after: Duration,
    pub budget: BudgetConfig,
    pub backup: Option<BackupConfig>,
    pub dns: DnsConfig,
    pub api: ApiConfig,
    pub raft: RaftConfig,
    /// Whom an observer follows: `host:port` of their `[raft]`, best first.
    pub observe_from: Vec<String>,
    /// Whether an observer decides by the place data of the node that feeds it.
    pub places_from_feed: bool,
    pub anycast: Option<AnycastConfig>,
    /// MaxMind DB files, each filling in what those before it leave open; none: the built-in table.
    pub databases: Vec<PathBuf>,
    pub log: LogConfig,
    pub query_log: Option<QueryLogConfig>,
    pub dnstap: Option<DnstapConfig>,
}

impl NodeConfig {
    /// Where this node alone answers DNS: no anycast address, and none that stands for all.
    pub fn own_dns_addresses(&self) -> Vec<IpAddr> {
        let anycast = self
            .anycast
            .iter()
            .flat_map(|of| &of.addresses)
            .map(SocketAddr::ip)
            .collect::<Vec<_>>();
        let listen = self.dns.listen.iter().map(SocketAddr::ip);
        listen.filter(|ip| !ip.is_unspecified() && !anycast.contains(ip)).collect()
    }
}

/// The resources that the node allows for building a large change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BudgetConfig {
    /// `None`: derived from the memory limit of the node.
    pub memory_bytes: Option<u64>,
    pub cpu: Duration,
}

/// Backups that the node makes by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupConfig {
    pub dir: PathBuf,
    pub every: Duration,
    pub keep: usize,
}

#[derive(Clone, Debug)]
pub struct DnsConfig {
    pub listen: Vec<SocketAddr>,
    pub tls: Option<TlsConfig>,
    /// The sources that name their clients by the PROXY protocol.
    pub proxy_from: Vec<Prefix>,
    /// What the node does while its answers would be marked as stale.
    pub when_stale: WhenStale,
    /// Threads that answer UDP; 0: one a core, each tied to its own.
    pub workers: usize,
    /// Whether a query goes to the thread of the core that received it, not to that of its hash.
    pub steer_by_cpu: bool,
    pub tcp_connections: usize,
    pub tcp_per_source: usize,
    /// A TCP connection that says nothing for so long is closed.
    pub tcp_idle: Duration,
    /// How many equal answers a network gets in a second over UDP; 0: any number; none: those above the default are only
    /// counted.
    pub rate_limit: Option<u32>,
    /// Whether clients get DNS cookies, and are not limited once they send one back.
    pub cookies: bool,
    /// What they are made with; none: a secret of the cluster, another one each day.
    pub cookie_secret: Option<CookieSecret>,
    /// Where the DS records of the zones are looked up; none: nowhere.
    pub parents: Vec<DnsServer>,
    /// Who is asked for host names of endpoints; none: the system's resolvers.
    pub resolvers: Vec<DnsServer>,
    /// Whether the /24 or /56 of some clients is kept in memory, to tell what a change would do.
    pub sample_clients: bool,
}

/// What a node does while it has been cut off for long.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum WhenStale {
    /// It answers by the last agreed state.
    #[default]
    Serve,
    /// It answers by that, and leaves out besides what its own probes call down.
    Subtract,
    /// The same, and it begins as soon as it cannot bring a verdict to a quorum.
    Failover,
    /// It answers SERVFAIL.
    Servfail,
}

impl WhenStale {
    /// What becomes of its answers without a quorum.
    pub fn in_words(self) -> &'static str {
        match self {
            Self::Serve => "DNS answers continue from the last agreed state",
            Self::Subtract => {
                "DNS answers continue from the last agreed state, without endpoints that this node finds down"
            }
            Self::Failover => {
                "DNS answers continue, and endpoints that fail are still removed from them"
            }
            Self::Servfail => {
                "this node answers SERVFAIL after stale_after (when_stale in node.toml)"
            }
        }
    }
}

/// Where operators reach the node.
#[derive(Clone, Debug)]
pub struct ApiConfig {
    pub listen: SocketAddr,
    /// What is told to others, `host:port`.
    pub advertise: String,
    /// A loopback address that serves /metrics, /readyz and /livez without TLS.
    pub plain: Option<SocketAddr>,
}

/// Where the other nodes reach the node.
#[derive(Clone, Debug)]
pub struct RaftConfig {
    pub listen: SocketAddr,
    /// What is told to others, `host:port`.
    pub advertise: String,
    /// `host:port` where other nodes may be, if they are not where the cluster has them.
    pub peers: Vec<String>,
    pub timers: Timers,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogConfig {
    /// One JSON object a line, rather than a line for people.
    pub is_json: bool,
    /// Which events, as `info,gslb_node::probe=debug`; `GSLB_LOG` goes before it.
    pub filter: String,
}
