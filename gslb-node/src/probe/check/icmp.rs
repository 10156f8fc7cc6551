//! ICMP echo checks over an unprivileged ping socket (Linux: net.ipv4.ping_group_range).

use gslb_identity::crypto::random;
use socket2::{Domain, Protocol, Socket, Type};
use std::io;
use std::net::{IpAddr, SocketAddr};
use tokio::net::UdpSocket;

use crate::probe::failure::{Evidence, Failure};
use crate::probe::observation::Passed;

/// ICMP message types of the echo request and the echo reply (RFC 792, RFC 4443 4).
const ECHO_V4: (u8, u8) = (8, 0);
const ECHO_V6: (u8, u8) = (128, 129);

pub(super) struct IcmpProbe {
    address: IpAddr,
}

impl IcmpProbe {
    pub(super) fn new(address: IpAddr) -> Self {
        Self { address }
    }

    pub(super) async fn check(&self) -> Result<Passed, Failure> {
        let socket = self.socket().map_err(socket_failure)?;
        let mut nonce = [0; 8];
        random(&mut nonce).map_err(|error| error.to_string())?;
        self.echo(&socket, &nonce).await?;
        Ok(Passed::with_reason("echo"))
    }

    /// Opens a socket that sends echo requests to the target and only receives their replies.
    fn socket(&self) -> io::Result<UdpSocket> {
        let (domain, protocol) = match self.address {
            IpAddr::V4(_) => (Domain::IPV4, Protocol::ICMPV4),
            IpAddr::V6(_) => (Domain::IPV6, Protocol::ICMPV6),
        };
        let socket = Socket::new(domain, Type::DGRAM, Some(protocol))?;
        socket.set_nonblocking(true)?;
        socket.connect(&SocketAddr::new(self.address, 0).into())?;
        UdpSocket::from_std(socket.into())
    }

    /// Sends an echo request and waits for its reply. The kernel fills in the identifier and the checksum.
    async fn echo(&self, socket: &UdpSocket, nonce: &[u8; 8]) -> io::Result<()> {
        let (request, reply) = if self.address.is_ipv4() { ECHO_V4 } else { ECHO_V6 };
        let mut message = vec![request, 0, 0, 0, 0, 0, 0, 1];
        message.extend_from_slice(nonce);
        socket.send(&message).await?;
        let mut buffer = [0; 256];
        loop {
            let length = socket.recv(&mut buffer).await?;
            let got = buffer.get(..length).unwrap_or_default();
            if got.first() == Some(&reply) && got.get(8..16) == Some(nonce.as_slice()) {
                return Ok(());
            }
        }
    }
}

/// Converts the error from opening an ICMP socket into the failure of the probe.
fn socket_failure(error: io::Error) -> Failure {
    if error.kind() != io::ErrorKind::PermissionDenied {
        return error.into();
    }
    let reason =
        "this node may not send ICMP: allow its group with sysctl net.ipv4.ping_group_range";
    Failure { reason: reason.to_owned(), evidence: Evidence::NotTried }
}

#[cfg(test)]
mod live {
    use super::*;

    #[tokio::test]
    async fn loopback_echo_passes_or_error_names_sysctl() {
        for address in ["127.0.0.1", "::1"] {
            match IcmpProbe::new(address.parse().unwrap()).check().await {
                Ok(passed) => assert_eq!(passed.reason, "echo"),
                Err(failure) => {
                    assert!(failure.reason.contains("ping_group_range"), "{address}: {failure:?}");
                    assert_eq!(failure.evidence, Evidence::NotTried);
                }
            }
        }
    }
}
