//! Finds out which addresses are currently assigned to this machine. Programs such as keepalived move addresses at
//! run time.

use socket2::{Domain, Protocol, Socket, Type};
use std::collections::BTreeSet;
use std::io::{self, Read};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::Duration;

// Constants from linux/netlink.h and linux/rtnetlink.h.
const RTM_NEWROUTE: u16 = 24;
const RTM_GETROUTE: u16 = 26;
const NLM_F_REQUEST: u16 = 1;
const RTA_DST: u16 = 1;
const RTN_LOCAL: u8 = 2;
/// Offset of the route type in a reply: it is in the `rtmsg` that follows the 16-byte message header.
const ROUTE_TYPE_OFFSET: usize = 16 + 7;

/// Timeout for a netlink reply. The kernel replies during the send call, but some sandboxes never reply.
const NETLINK_TIMEOUT: Duration = Duration::from_millis(50);

/// Returns the addresses that are not assigned to this machine.
pub fn absent_addresses(addresses: &[SocketAddr]) -> BTreeSet<IpAddr> {
    let addresses = addresses.iter().map(SocketAddr::ip);
    addresses.filter(|ip| !is_local(*ip)).collect()
}

/// Returns whether the kernel delivers packets for `ip` to this machine.
///
/// Queries the routing table, and falls back to binding a socket if that fails. Binding is less reliable, because
/// `ip_nonlocal_bind` allows binding to any address. Listing the interface addresses would miss the networks that `ip
/// route add local` makes local.
pub(crate) fn is_local(ip: IpAddr) -> bool {
    has_local_route(ip).unwrap_or_else(|_| UdpSocket::bind((ip, 0)).is_ok())
}

fn has_local_route(ip: IpAddr) -> io::Result<bool> {
    let (domain, protocol) = (libc::AF_NETLINK, libc::NETLINK_ROUTE);
    let mut socket = Socket::new(domain.into(), Type::RAW, Some(Protocol::from(protocol)))?;
    socket.set_read_timeout(Some(NETLINK_TIMEOUT))?;
    socket.send(&route_request(ip))?;
    let mut answer = [0; 1024];
    let length = socket.read(&mut answer)?;
    let answer = answer.get(..length).unwrap_or_default();
    let is_route = answer.get(4..6) == Some(&RTM_NEWROUTE.to_ne_bytes());
    Ok(is_route && answer.get(ROUTE_TYPE_OFFSET) == Some(&RTN_LOCAL))
}

/// Builds a netlink request for the route to `ip`.
fn route_request(ip: IpAddr) -> Vec<u8> {
    let (family, address) = match ip {
        IpAddr::V4(v4) => (Domain::IPV4, v4.octets().to_vec()),
        IpAddr::V6(v6) => (Domain::IPV6, v6.octets().to_vec()),
    };
    let (attribute, bits) = (4 + address.len(), 8 * address.len());
    let mut message = Vec::new();
    message.extend((16 + 12 + attribute as u32).to_ne_bytes());
    message.extend([RTM_GETROUTE, NLM_F_REQUEST].map(u16::to_ne_bytes).concat());
    // The sequence number is 0, and port ID 0 lets the kernel assign one.
    message.extend([0; 8]);
    message.extend([i32::from(family) as u8, bits as u8]);
    message.extend([0; 10]);
    message.extend([attribute as u16, RTA_DST].map(u16::to_ne_bytes).concat());
    message.extend(address);
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_absent_addresses() {
        // Addresses reserved for documentation are not assigned to any machine.
        let at = ["127.0.0.1:53", "127.9.9.9:53", "192.0.2.53:53", "[2001:db8:53::53]:53"];
        let at = at.map(|text| text.parse::<SocketAddr>().unwrap());
        let [_, _, v4, v6] = at.map(|at| at.ip());
        assert_eq!(absent_addresses(&at), BTreeSet::from([v4, v6]));
        assert!(has_local_route("127.0.0.1".parse().unwrap()).unwrap());
    }
}
