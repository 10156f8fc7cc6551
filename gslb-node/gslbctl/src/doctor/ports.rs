//! Whether a port can be reached, and what the way in which it fails says about the cause.

use crate::delegation::Check;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

/// Long enough for one lost SYN to be sent again.
const CONNECT_WITHIN: Duration = Duration::from_secs(3);
const LOOKUP_WITHIN: Duration = Duration::from_secs(10);

/// The addresses of `HOST:PORT`.
pub(super) async fn resolve(address: &str) -> Result<Vec<SocketAddr>, String> {
    match timeout(LOOKUP_WITHIN, lookup_host(address)).await {
        Ok(Ok(found)) => Ok(found.collect()),
        Ok(Err(error)) => Err(error.to_string()),
        Err(_) => Err("the resolver does not answer".to_owned()),
    }
}

pub(super) async fn connect(to: SocketAddr) -> io::Result<()> {
    timeout(CONNECT_WITHIN, TcpStream::connect(to)).await?.map(drop)
}

/// Adds why `subject` cannot be reached; `port` is as a firewall rule has it, such as `UDP 53`.
pub(super) fn unreachable(error: &io::Error, subject: &str, port: &str, check: &mut Check<'_>) {
    match error.kind() {
        ErrorKind::ConnectionRefused => check.fault(
            format!("{subject}: {port} is closed"),
            "the machine answers, but nothing listens there, or its firewall rejects it: start the node, and compare \
             `listen` in its node.toml",
        ),
        ErrorKind::TimedOut => check.fault(
            format!("{subject}: no reply on {port}"),
            format!("packets are dropped: allow {port} in firewalls and security groups, and see that the machine is up"),
        ),
        ErrorKind::HostUnreachable => check.fault(
            format!("{subject}: no route to the host on {port}"),
            format!("the machine is down, the address is wrong, or a firewall rejects {port}"),
        ),
        ErrorKind::NetworkUnreachable | ErrorKind::AddrNotAvailable | ErrorKind::PermissionDenied => {
            check.unknown(
                format!("{subject}: this machine cannot send to {port}: {error}"),
                "check its routes (IPv6, VPN) and its own firewall, or run this elsewhere",
            );
        }
        _ => check.fault(
            format!("{subject}: {port}: {error}"),
            "see what listens there (ss -lntup on its machine), and which proxies stand in between",
        ),
    }
}

/// Whether an address has no meaning outside its own network.
pub(super) fn is_private(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(v4) => v4.is_private() || v4.is_link_local(),
        IpAddr::V6(v6) => v6.is_unique_local() || v6.is_unicast_link_local(),
    }
}
