//! Configuration of the data path on one node.

use super::operations::Operations;
use super::proxy::Proxies;
use super::tap::Tap;
use super::tcp::Tls;
use super::xdp::Xdp;
use gslb_data_path::answer::Identity;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

#[derive(Clone, Debug)]
pub struct ServeConfig {
    /// Addresses to listen on, over UDP and TCP. Port 0 selects a free port, which is the same for both transports.
    pub addresses: Vec<SocketAddr>,
    /// Number of UDP threads, at least 1. Each thread has its own socket for every address.
    pub workers: usize,
    /// Whether to pin UDP thread n to the n-th CPU that the process may use.
    pub pin_workers: bool,
    /// Whether the kernel delivers each query to the thread on the CPU that received the query. This suits network
    /// cards that spread their receive queues over the CPUs. If false, a hash of the client address selects the thread.
    pub steer_by_cpu: bool,
    /// Anycast addresses, which other sites also serve. Queries to these addresses are counted separately.
    pub anycast: Vec<IpAddr>,
    /// The interfaces whose UDP queries are answered with AF_XDP, if any.
    pub xdp: Option<Arc<Xdp>>,
    pub identity: Identity,
    /// Connection limits, shared by TCP and TLS.
    pub tcp: TcpLimits,
    pub tls: Option<Tls>,
    pub proxies: Proxies,
    /// One tap for each query log. A tap passes copies of sampled queries and their answers to its log.
    pub taps: Vec<Arc<Tap>>,
    pub rate_limit: RateLimit,
    /// Handler for updates, notifications and transfers. If `None`, these requests are refused.
    pub operations: Option<Arc<dyn Operations>>,
}

/// Response rate limit: the number of identical UDP answers that one network may get per second.
#[derive(Clone, Copy, Debug)]
pub struct RateLimit {
    /// Maximum number of identical answers per second. 0 means unlimited.
    pub answers: u32,
    /// Whether answers to private and loopback addresses are only counted. Such a source can be a proxy.
    pub spares_private: bool,
}

impl RateLimit {
    /// Returns a limit that applies to every source.
    pub fn for_all(answers: u32) -> Self {
        Self { answers, spares_private: false }
    }
}

impl Default for RateLimit {
    fn default() -> Self {
        Self { answers: 500, spares_private: true }
    }
}

/// Limits on TCP connections, which prevent one client from locking out others.
#[derive(Clone, Copy, Debug)]
pub struct TcpLimits {
    pub connections: usize,
    /// Maximum number of concurrent connections from one source, which is an IPv4 /24 or an IPv6 /56.
    pub connections_per_source: usize,
    /// Time after which a connection is closed if the client sends no complete query or does not read an answer.
    pub idle_timeout: Duration,
    /// Timeout for the PROXY header and the TLS handshake together.
    pub handshake_timeout: Duration,
}

impl Default for TcpLimits {
    fn default() -> Self {
        Self {
            connections: 1000,
            connections_per_source: 100,
            idle_timeout: Duration::from_secs(10),
            handshake_timeout: Duration::from_secs(10),
        }
    }
}

impl ServeConfig {
    pub fn new(addresses: Vec<SocketAddr>) -> Self {
        Self {
            addresses,
            workers: 1,
            pin_workers: false,
            steer_by_cpu: false,
            anycast: Vec::new(),
            xdp: None,
            identity: Identity::default(),
            tcp: TcpLimits::default(),
            tls: None,
            proxies: Proxies::default(),
            taps: Vec::new(),
            rate_limit: RateLimit::default(),
            operations: None,
        }
    }
}
