//! Binds the sockets of the data path.

use super::config::ServeConfig;
use super::error::ServeError;
use super::sys;
use socket2::{Domain, Protocol, Socket, Type};
use std::io;
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::os::fd::AsFd;
use std::time::Duration;

/// Number of attempts to find a port that is free for both UDP and TCP.
const FREE_PORT_TRIES: usize = 32;

/// Maximum time that a worker blocks on its sockets before it checks the stop flag.
pub(super) const STOP_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Maximum unsent bytes that the kernel buffers for a TCP client that does not read. By default the kernel would buffer
/// megabytes.
const UNSENT_BYTES_MAX: u32 = 64 << 10;

pub(super) struct Bound {
    /// The bound address, with the actual port.
    pub(super) address: SocketAddr,
    /// One UDP socket per worker. The kernel distributes clients over the sockets.
    pub(super) udp: Vec<UdpSocket>,
    pub(super) tcp: TcpListener,
}

/// Binds the UDP sockets and the TCP listener of one address to the same port.
pub(super) fn bind(config: &ServeConfig, address: SocketAddr) -> Result<Bound, ServeError> {
    let mut tries = if address.port() == 0 { FREE_PORT_TRIES } else { 1 };
    loop {
        tries -= 1;
        match bind_both(config, address) {
            // The port was free for TCP but not for UDP, so try another port.
            Err(ServeError::AddressInUse(..)) if tries > 0 => {}
            result => return result,
        }
    }
}

fn bind_both(config: &ServeConfig, wanted: SocketAddr) -> Result<Bound, ServeError> {
    let tcp = tcp(wanted).map_err(|error| ServeError::from_bind_error(wanted, "TCP", error))?;
    let address = tcp.local_addr().map_err(|error| ServeError::Socket(wanted, error))?;
    let failed = |error| ServeError::from_bind_error(address, "UDP", error);
    // Bind without SO_REUSEPORT first. Otherwise the sockets could silently share the port with another process.
    drop(udp(address, false).map_err(failed)?);
    let workers = config.workers.max(1);
    let udp = (0..workers).map(|_| udp(address, true)).collect::<io::Result<Vec<_>>>();
    let udp = udp.map_err(failed)?;
    if config.steer_by_cpu
        && let Some(first) = udp.first()
    {
        sys::steer_by_cpu(first.as_fd(), workers).map_err(failed)?;
    }
    Ok(Bound { address, udp, tcp })
}

/// Binds an address for TLS.
pub(super) fn bind_tls(address: SocketAddr) -> Result<TcpListener, ServeError> {
    tcp(address).map_err(|error| ServeError::from_bind_error(address, "TCP", error))
}

fn tcp(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = open(address, Type::STREAM, Protocol::TCP)?;
    socket.set_reuse_address(true)?;
    // Accepted connections inherit these options.
    socket.set_tcp_notsent_lowat(UNSENT_BYTES_MAX)?;
    socket.set_tcp_nodelay(true)?;
    // Wake the thread only once the first data has arrived. A silent connection is accepted after a second.
    sys::set_option(socket.as_fd(), libc::IPPROTO_TCP, libc::TCP_DEFER_ACCEPT, &1)?;
    socket.bind(&address.into())?;
    socket.listen(1024)?;
    socket.set_nonblocking(true)?;
    Ok(socket.into())
}

fn udp(address: SocketAddr, shared: bool) -> io::Result<UdpSocket> {
    let socket = open(address, Type::DGRAM, Protocol::UDP)?;
    socket.set_reuse_port(shared)?;
    socket.bind(&address.into())?;
    sys::tune(socket.as_fd(), address.is_ipv6());
    if address.ip().is_unspecified() {
        sys::enable_packet_info(socket.as_fd(), address.is_ipv6())?;
    }
    socket.set_read_timeout(Some(STOP_POLL_INTERVAL))?;
    Ok(socket.into())
}

fn open(address: SocketAddr, kind: Type, protocol: Protocol) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), kind, Some(protocol))?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    Ok(socket)
}
