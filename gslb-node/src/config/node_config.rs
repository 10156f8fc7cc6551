//! The settings of a node.

use super::anycast::AnycastConfig;
use super::cookie_secret::CookieSecret;
use super::dns_server::DnsServer;
use super::front::TlsConfig;
use super::query_logs::{DnstapConfig, QueryLogConfig};
use geo::Prefix;
use gslb_api::NodeSettings;
use gslb_consensus::raft::{SpaceLimits, Timers};
use gslb_identity::CertificateFiles;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

#[derive(Clone, Debug)]
pub struct NodeConfig {
    pub file: PathBuf,
    /// The expected node name. If set, it must match the name in the node's identity.
    pub name: Option<String>,
    /// The site at which the node runs. Empty if the file sets no site.
    pub site: String,
    /// The continent of the site. The node detects broken paths for the clients there.
    pub continent: Option<geo::Continent>,
    /// Reference hosts, as `host:port`. The node connects to them to check that its own network works.
    pub references: Vec<String>,
    /// The client certificate that probes present to servers that request one.
    pub probe_certificate: Option<CertificateFiles>,
    /// The directory that holds the node's certificate and key.
    pub identity: PathBuf,
    /// The directory that holds the Raft log and the snapshots.
    pub data: PathBuf,
    /// Thresholds of free space on the data directory's file system, in bytes, below which the node takes protective
    /// steps.
    pub space: SpaceLimits,
    /// Time without a quorum after which the node marks its answers as stale.
    pub stale_after: Duration,
    pub budget: BudgetConfig,
    pub backup: BackupSetting,
    pub outbound: super::OutboundConfig,
    pub dns: DnsConfig,
    pub api: ApiConfig,
    pub raft: RaftConfig,
    /// The Raft addresses (`host:port`) of the nodes that an observer replicates from, in order of preference.
    pub observe_from: Vec<String>,
    /// Whether an observer uses the GeoIP data of the node that it replicates from.
    pub geoip_from_feed: bool,
    pub anycast: Option<AnycastConfig>,
    /// MaxMind DB files. Each file fills in the data that the earlier files lack. If empty, the built-in table is used.
    pub databases: Vec<PathBuf>,
    pub log: LogConfig,
    pub query_log: Option<QueryLogConfig>,
    pub dnstap: Option<DnstapConfig>,
}

impl NodeConfig {
    /// Returns the DNS listen addresses that are specific to this node, which excludes anycast and wildcard addresses.
    pub fn own_dns_addresses(&self) -> Vec<IpAddr> {
        let anycast = self.anycast_addresses();
        let listen = self.dns.listen.iter().map(SocketAddr::ip);
        listen.filter(|ip| !ip.is_unspecified() && !anycast.contains(ip)).collect()
    }

    pub fn anycast_addresses(&self) -> Vec<IpAddr> {
        self.anycast.iter().flat_map(|anycast| &anycast.addresses).map(SocketAddr::ip).collect()
    }

    /// Returns the schedule of the node's backups, or `None` if it makes none.
    pub fn scheduled_backups(&self) -> Option<BackupConfig> {
        match &self.backup {
            BackupSetting::Declared(config) => Some(config.clone()),
            BackupSetting::BuiltIn if self.observe_from.is_empty() => Some(BackupConfig {
                dir: self.data.join("backups"),
                every: Duration::from_hours(24),
                keep: 7,
            }),
            BackupSetting::BuiltIn | BackupSetting::Off => None,
        }
    }

    /// Returns the settings for a witness, which has no DNS listeners and makes no backups.
    ///
    /// # Errors
    /// Fails if the file has settings that only a node that answers queries can use.
    pub fn for_witness(mut self) -> Result<Self, String> {
        let settings = [
            ("[anycast]", self.anycast.is_some()),
            ("[backup]", self.backup.is_declared()),
            ("[dns.tls]", self.dns.tls.is_some()),
            ("dns.xdp", !self.dns.xdp.is_empty()),
            ("[dnstap]", self.dnstap.is_some()),
            ("[place]", !self.databases.is_empty()),
            ("[query_log]", self.query_log.is_some()),
        ];
        let unusable: Vec<&str> =
            settings.into_iter().filter_map(|(name, is_set)| is_set.then_some(name)).collect();
        if !unusable.is_empty() {
            return Err(format!(
                "this node is a witness, which only votes: remove {}",
                unusable.join(", ")
            ));
        }
        self.dns.listen.clear();
        self.backup = BackupSetting::Off;
        Ok(self)
    }

    /// Returns the summary of the settings that the node includes in its report.
    pub fn reported_settings(&self) -> NodeSettings {
        let timers = self.raft.timers;
        NodeSettings {
            site: self.site.clone(),
            continent: self.continent.map(|it| it.to_string()),
            has_references: !self.references.is_empty(),
            timers: timers.name().into(),
            rtt_max_ms: u64::try_from(timers.longest_round_trip().as_millis()).unwrap_or(u64::MAX),
            fails_over_without_quorum: self.dns.when_stale == WhenStale::Failover,
            sets_rate_limit: self.dns.rate_limit.is_some(),
            makes_backups: self.scheduled_backups().is_some(),
        }
    }
}

/// The resources that the node allows for building a large change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BudgetConfig {
    /// The memory budget in bytes. If `None`, it is derived from the memory limit of the node.
    pub memory_bytes: Option<u64>,
    pub cpu: Duration,
}

/// The `[backup]` section.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BackupSetting {
    /// The file has no such section. A member keeps backups in its data directory, and an observer makes none.
    BuiltIn,
    Declared(BackupConfig),
    Off,
}

impl BackupSetting {
    pub fn is_declared(&self) -> bool {
        matches!(self, Self::Declared(_))
    }
}

/// Settings for the backups that the node makes automatically.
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
    /// Source prefixes of the proxies that send the client address with the PROXY protocol.
    pub proxy_from: Vec<Prefix>,
    /// The node's behaviour while its state is stale.
    pub when_stale: WhenStale,
    /// Number of threads that answer UDP queries. 0 means one thread per core, each pinned to its core.
    pub workers: usize,
    /// Whether a query is handled by the thread of the CPU that received it, instead of a thread chosen by hash.
    pub steer_by_cpu: bool,
    /// The network interfaces whose UDP queries are answered with AF_XDP.
    pub xdp: Vec<String>,
    /// Whether AF_XDP uses zero copy if the driver supports it.
    pub xdp_zero_copy: bool,
    pub tcp_connections: usize,
    pub tcp_per_source: usize,
    /// Idle time after which a TCP connection is closed.
    pub tcp_idle: Duration,
    /// Maximum number of identical UDP responses per second to one client network. 0 means unlimited. With `None`,
    /// the built-in limit applies, which spares private and loopback sources.
    pub rate_limit: Option<u32>,
    /// Whether clients get DNS cookies. A client that returns a valid cookie is exempt from rate limiting.
    pub cookies: bool,
    /// The secret for DNS cookies. If `None`, a cluster-wide secret is used, which changes daily.
    pub cookie_secret: Option<CookieSecret>,
    /// The servers that are queried for the DS records of the zones. If empty, DS records are not looked up.
    pub parents: Vec<DnsServer>,
    /// The resolvers for the host names of endpoints, in order of preference. If empty, the system's resolvers are used.
    pub resolvers: Vec<DnsServer>,
    /// The source addresses of SOA queries and transfer requests to primaries, at most one per address family.
    pub transfer_source: Vec<IpAddr>,
    /// Whether a sample of client networks (/24 or /56) is kept in memory, to preview the effect of a change.
    pub sample_clients: bool,
}

/// The behaviour of a node that has been cut off from the quorum for a long time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WhenStale {
    /// The node answers from the last committed state.
    Serve,
    /// The node answers from the last committed state, but omits endpoints that fail its own probes.
    Subtract,
    /// The node omits endpoints that fail its own probes, as with `Subtract`. It starts doing so earlier, as soon as it
    /// cannot commit a health check result.
    Failover,
    /// The node answers with SERVFAIL.
    Servfail,
}

impl WhenStale {
    /// Describes what happens to the node's DNS answers without a quorum.
    pub fn describe(self) -> &'static str {
        match self {
            Self::Serve => "DNS answers continue from the last committed state",
            Self::Subtract => {
                "DNS answers continue from the last committed state, without endpoints that this node finds down"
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

/// Settings of the HTTP API that operators connect to.
#[derive(Clone, Debug)]
pub struct ApiConfig {
    pub listen: SocketAddr,
    /// The API address that is advertised to other nodes and to clients, as `host:port`.
    pub advertise: String,
    /// A loopback address that serves /metrics, /readyz and /livez without TLS.
    pub plain: Option<SocketAddr>,
}

/// Settings for the Raft connections between nodes.
#[derive(Clone, Debug)]
pub struct RaftConfig {
    pub listen: SocketAddr,
    /// The Raft address that is advertised to other nodes, as `host:port`.
    pub advertise: String,
    /// Additional addresses (`host:port`) to try when other nodes are not reachable at their recorded addresses.
    pub peers: Vec<String>,
    pub timers: Timers,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogConfig {
    /// Whether to log one JSON object per line instead of human-readable lines.
    pub is_json: bool,
    /// The log filter, such as `info,gslb_node::probe=debug`. `GSLB_LOG` takes precedence.
    pub filter: String,
}
