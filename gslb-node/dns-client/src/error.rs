//! The error of a query, and the errors of the kernel that concern only this machine.

use gslb_state::nodes::Shortage;
#[cfg(unix)]
use rustix::io::Errno;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

/// The reason why a server provided no usable answer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
#[error("{message}")]
pub struct QueryError {
    pub kind: QueryErrorKind,
    pub message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum QueryErrorKind {
    /// This machine has no route to the server's network.
    NoRoute,
    /// The server responded with an error code.
    Rcode,
    Other,
}

impl From<String> for QueryError {
    fn from(message: String) -> Self {
        Self { kind: QueryErrorKind::Other, message }
    }
}

/// Returns the resource that this machine lacked for an outgoing socket, if that is the cause of the error.
pub fn shortage(error: &io::Error) -> Option<Shortage> {
    #[cfg(unix)]
    match Errno::from_io_error(error) {
        Some(Errno::MFILE | Errno::NFILE) => return Some(Shortage::Descriptors),
        Some(Errno::NOBUFS) => return Some(Shortage::Memory),
        Some(Errno::AFNOSUPPORT | Errno::PROTONOSUPPORT) => return Some(Shortage::AddressFamily),
        _ => {}
    }
    match error.kind() {
        // Without a free port, `connect` fails with the first error for TCP and the last for UDP, and `bind` with the
        // second.
        ErrorKind::AddrNotAvailable | ErrorKind::AddrInUse | ErrorKind::WouldBlock => {
            Some(Shortage::Ports)
        }
        ErrorKind::OutOfMemory => Some(Shortage::Memory),
        _ => None,
    }
}

/// Determines the cause of a shortage on the way to `address`.
///
/// TCP reports a missing source address, as with IPv6 disabled by sysctl, with the same error as exhausted ports. UDP
/// has different errors for the two.
pub fn shortage_towards(shortage: Shortage, address: SocketAddr) -> Shortage {
    if shortage == Shortage::Ports
        && look_up_route(address).is_err_and(|error| error.kind() == ErrorKind::AddrNotAvailable)
    {
        return Shortage::AddressFamily;
    }
    shortage
}

/// Connects a UDP socket, which selects a route and a source address, and sends nothing.
///
/// # Errors
/// Fails if this machine has no route, no source address or no socket for `address`.
pub fn look_up_route(mut address: SocketAddr) -> io::Result<()> {
    let any: IpAddr =
        if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    address.set_port(address.port().max(1));
    UdpSocket::bind((any, 0))?.connect(address)
}
