//! The node's configuration file, `node.toml`. It holds the settings that are local to one node and not replicated.
//!
//! ```text
//! node.toml --[read: all errors, with line numbers]--> NodeConfig --[world: check ports, directories, data]--> start
//! ```
//!
//! Paths in the file are relative to the file's directory. Zones, regions and everything else that determines DNS
//! answers belong in the traffic file, which `gslbctl apply` sends to the whole cluster.

mod anycast;
mod clashes;
mod cookie_secret;
mod dns_server;
mod family;
mod front;
mod node_config;
mod outbound;
mod query_logs;
mod read;
mod routers;
mod world;
mod xdp;

pub use anycast::{AnycastCheck, AnycastConfig};
pub use cookie_secret::CookieSecret;
pub use dns_server::DnsServer;
pub use family::Family;
pub use front::TlsConfig;
pub use node_config::{
    ApiConfig, BackupConfig, BackupSetting, BudgetConfig, DnsConfig, LogConfig, NodeConfig,
    RaftConfig, WhenStale,
};
pub use outbound::OutboundConfig;
pub use query_logs::{DnstapConfig, DnstapTo, LogFiles, QueryLogConfig};
pub use read::{load, read};
pub use routers::{Community, PASSWORD_MAX, RouterConfig};
pub use world::{
    check_environment, describe_bind_error, ensure_writable, is_elsewhere, is_ping_denied, try_bind,
};
