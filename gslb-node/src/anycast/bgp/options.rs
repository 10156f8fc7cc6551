//! Socket options for BGP sessions: TCP MD5 signatures and TTL security.

use crate::config::PASSWORD_MAX;
use gslb_serve::set_option;
use socket2::SockRef;
use std::io;
use std::net::SocketAddr;
use std::os::fd::BorrowedFd;

/// Size of the kernel's `struct tcp_md5sig`: a 128-byte address, flags, prefix length, key length, interface index and
/// key.
const MD5SIG_SIZE: usize = 128 + 8 + PASSWORD_MAX;
/// Offsets of the key length and of the key in `struct tcp_md5sig`.
const KEY_LENGTH_OFFSET: usize = 130;
const KEY_OFFSET: usize = 136;
/// Initial TTL of outgoing packets. The receiver derives the hop count from it (RFC 5082 3).
const TTL: u8 = 255;

/// Builds the `struct tcp_md5sig` for a peer. Returns `None` if the password is too long.
fn md5sig(peer: SocketAddr, password: &[u8]) -> Option<[u8; MD5SIG_SIZE]> {
    let address = match peer {
        SocketAddr::V4(v4) => {
            let family = (libc::AF_INET as u16).to_ne_bytes();
            [&family[..], &[0; 2], &v4.ip().octets()].concat()
        }
        SocketAddr::V6(v6) => {
            let family = (libc::AF_INET6 as u16).to_ne_bytes();
            [&family[..], &[0; 6], &v6.ip().octets()].concat()
        }
    };
    let mut bytes = [0; MD5SIG_SIZE];
    bytes.get_mut(..address.len())?.copy_from_slice(&address);
    bytes
        .get_mut(KEY_LENGTH_OFFSET..KEY_LENGTH_OFFSET + 2)?
        .copy_from_slice(&(password.len() as u16).to_ne_bytes());
    bytes.get_mut(KEY_OFFSET..KEY_OFFSET + password.len())?.copy_from_slice(password);
    Some(bytes)
}

/// Enables TCP MD5 signatures for a peer (RFC 2385). The kernel then drops segments without a valid signature.
pub(super) fn enable_md5(
    socket: BorrowedFd<'_>,
    peer: SocketAddr,
    password: &str,
) -> io::Result<()> {
    let too_long = || io::Error::other(format!("the password has more than {PASSWORD_MAX} bytes"));
    let bytes = md5sig(peer, password.as_bytes()).ok_or_else(too_long)?;
    set_option(socket, libc::IPPROTO_TCP, libc::TCP_MD5SIG, &bytes)
}

/// Makes the socket send with TTL 255, which peers with TTL security (GTSM, RFC 5082) require and other peers accept.
pub(super) fn send_full_ttl(socket: BorrowedFd<'_>, peer: SocketAddr) -> io::Result<()> {
    let socket = SockRef::from(&socket);
    match peer {
        SocketAddr::V4(_) => socket.set_ttl_v4(TTL.into()),
        SocketAddr::V6(_) => socket.set_unicast_hops_v6(TTL.into()),
    }
}

/// Makes the socket drop packets from more than `hops` hops away.
pub(super) fn limit_hops(socket: BorrowedFd<'_>, peer: SocketAddr, hops: u8) -> io::Result<()> {
    let (level, name) = match peer {
        SocketAddr::V4(_) => (libc::IPPROTO_IP, libc::IP_MINTTL),
        SocketAddr::V6(_) => (libc::IPPROTO_IPV6, libc::IPV6_MINHOPCOUNT),
    };
    // Packets from a directly connected peer arrive with their initial TTL.
    set_option(socket, level, name, &i32::from(TTL - (hops - 1)))
}
