//! Allocates addresses in 127.0.0.0/8 that no other test uses. With its own address, each node can use the default
//! ports.
//!
//! Binding port 0 is safe only while a test keeps that one socket. The connections of other tests use the same ports,
//! so the port may be taken for the other protocol, or as soon as the socket is closed.

#![allow(clippy::expect_used, reason = "this is test code: a panic fails the test")]

use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU32, Ordering};

/// The number of addresses of one process: six blocks of 250.
const ADDRESSES_MAX: u32 = 1_500;

/// The number of processes that can have their own addresses and ports at one time.
const PROCESSES_MAX: u32 = 500;

/// The number of this process, and the socket that reserves it. Tests run in many processes at once, so a part of the
/// process ID would not be unique.
static PROCESS: LazyLock<(u32, UdpSocket)> = LazyLock::new(|| {
    let reserve = |number| Some((number, UdpSocket::bind((nth(number, 0), 9_999)).ok()?));
    let mut numbers = (0..PROCESSES_MAX).map(|step| (std::process::id() + step) % PROCESSES_MAX);
    numbers.find_map(reserve).expect("a range of loopback addresses is free")
});

/// Returns a loopback address that nothing else in this test run listens on.
///
/// The second and third byte identify the process. The last byte is a counter, and the second byte advances
/// every 250 addresses. The range 127.1.0.0/16 to 127.44.0.0/16 is avoided, because the lab GeoIP database uses it for
/// clients.
pub fn fresh() -> IpAddr {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    nth(PROCESS.0, COUNT.fetch_add(1, Ordering::Relaxed))
}

/// Returns an address whose port is free for both TCP and UDP, and stays free while the test has no socket on it.
pub fn fresh_socket_address() -> SocketAddr {
    SocketAddr::new(fresh(), 5_354)
}

/// Returns a free port on 127.0.0.1, below the kernel's ephemeral port range.
pub fn fresh_port() -> u16 {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let next = || (10_000 + PROCESS.0 * 20 + COUNT.fetch_add(1, Ordering::Relaxed)) as u16;
    let is_free = |port: &u16| {
        let at = (Ipv4Addr::LOCALHOST, *port);
        std::net::TcpListener::bind(at).is_ok() && UdpSocket::bind(at).is_ok()
    };
    std::iter::repeat_with(next).take(100).find(is_free).expect("a port is free")
}

/// Returns the loopback address with index `number` (from 0) in the range reserved for a process.
fn nth(process: u32, number: u32) -> IpAddr {
    assert!(number < ADDRESSES_MAX, "a process may use at most {ADDRESSES_MAX} loopback addresses");
    let [_, _, high, low] = process.to_be_bytes();
    let (block, last) = ((number / 250) as u8, (number % 250) as u8);
    IpAddr::V4(Ipv4Addr::new(127, 64 + high % 32 + 32 * block, low, 1 + last))
}

/// Returns the reason why port 53 of a loopback address cannot be bound, or `None` if it can.
pub fn port_53_refused() -> Option<String> {
    let bound = UdpSocket::bind((fresh(), 53));
    bound.err().map(|error| format!("port 53 of a loopback address cannot be bound: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_unique_and_avoid_lab_clients() {
        for process in [0, 1, 0x3fff, 0xffff, 4_194_304] {
            let all: std::collections::BTreeSet<IpAddr> =
                (0..ADDRESSES_MAX).map(|number| nth(process, number)).collect();
            assert_eq!(all.len(), ADDRESSES_MAX as usize);
            let second = |address: &IpAddr| match address {
                IpAddr::V4(v4) => v4.octets()[1],
                IpAddr::V6(_) => 0,
            };
            assert!(all.iter().all(|address| second(address) >= 64), "{process}");
        }
    }
}
