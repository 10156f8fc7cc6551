//! Errors that prevent the data path from starting.

use std::fmt;
use std::io;
use std::net::SocketAddr;

/// An error that prevents the data path from starting. Each message is one sentence that includes the remedy.
#[derive(Debug)]
pub enum ServeError {
    NoAddress,
    TooManyAddresses(usize),
    AddressInUse(SocketAddr, &'static str),
    PermissionDenied(SocketAddr),
    AddressNotAvailable(SocketAddr),
    Socket(SocketAddr, io::Error),
    Thread(io::Error),
}

impl ServeError {
    pub(super) fn from_bind_error(
        address: SocketAddr,
        transport: &'static str,
        error: io::Error,
    ) -> Self {
        match error.kind() {
            io::ErrorKind::AddrInUse => Self::AddressInUse(address, transport),
            io::ErrorKind::PermissionDenied => Self::PermissionDenied(address),
            io::ErrorKind::AddrNotAvailable => Self::AddressNotAvailable(address),
            _ => Self::Socket(address, error),
        }
    }
}

impl fmt::Display for ServeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoAddress => f.write_str("no DNS address is configured: add at least one"),
            Self::TooManyAddresses(max) => {
                write!(f, "more than {max} DNS addresses are configured")
            }
            Self::AddressInUse(address, transport) => write!(
                f,
                "{transport} {address} is used by another program: stop it, or configure another DNS address"
            ),
            Self::PermissionDenied(address) => write!(
                f,
                "no permission to listen on {address}: ports below 1024 need root or \
                 CAP_NET_BIND_SERVICE"
            ),
            Self::AddressNotAvailable(address) => write!(
                f,
                "this machine does not have the address {address}: add it to an interface, or allow \
                 binding to absent addresses"
            ),
            Self::Socket(address, error) => write!(f, "cannot listen on {address}: {error}"),
            Self::Thread(error) => write!(f, "cannot start the DNS threads: {error}"),
        }
    }
}

impl std::error::Error for ServeError {}
