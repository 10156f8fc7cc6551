//! Errors that prevent the data path from starting.

use std::io;
use std::net::SocketAddr;

/// An error that prevents the data path from starting. Each message is one sentence that includes the remedy.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    #[error("no DNS address is configured: add at least one")]
    NoAddress,
    #[error("more than {0} DNS addresses are configured")]
    TooManyAddresses(usize),
    #[error("{1} {0} is used by another program: stop it, or configure another DNS address")]
    AddressInUse(SocketAddr, &'static str),
    #[error(
        "no permission to listen on {0}: ports below 1024 need root or \
         CAP_NET_BIND_SERVICE"
    )]
    PermissionDenied(SocketAddr),
    #[error(
        "this machine does not have the address {0}: add it to an interface, or allow \
         binding to absent addresses"
    )]
    AddressNotAvailable(SocketAddr),
    #[error("cannot listen on {0}: {1}")]
    Socket(SocketAddr, io::Error),
    #[error("cannot start the DNS threads: {0}")]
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
