//! A query with its answer, and their encoding in a ring buffer.

use crate::protocol::Protocol;
use std::io::Write;
use std::net::{IpAddr, SocketAddr};

/// Length of the header of an encoded exchange: time, address, port, transport, and the lengths of the query and the
/// answer.
const HEADER_LENGTH: usize = 8 + 16 + 2 + 1 + 2 + 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Exchange<'m> {
    /// Time of the answer, in ms since the Unix epoch.
    pub time_ms: u64,
    /// Address of the client. Behind a proxy, this is the address from the PROXY header.
    pub client: SocketAddr,
    pub transport: Protocol,
    pub query: &'m [u8],
    /// The answer. Empty for a zone transfer, and if no answer was sent, for example above the rate limit.
    pub answer: &'m [u8],
}

impl<'m> Exchange<'m> {
    /// Decodes the exchanges in the bytes returned by [`Tap::take`](super::Tap::take).
    pub fn all(mut bytes: &'m [u8]) -> impl Iterator<Item = Self> {
        std::iter::from_fn(move || {
            let (time_ms, rest) = bytes.split_first_chunk()?;
            let (address, rest) = rest.split_first_chunk::<16>()?;
            let (&[p0, p1, transport, q0, q1, a0, a1], rest) = rest.split_first_chunk()?;
            let (query, rest) = rest.split_at_checked(u16::from_ne_bytes([q0, q1]).into())?;
            let (answer, rest) = rest.split_at_checked(u16::from_ne_bytes([a0, a1]).into())?;
            bytes = rest;
            let address = IpAddr::from(*address).to_canonical();
            let transports = [Protocol::Udp, Protocol::Tcp, Protocol::Tls];
            Some(Self {
                time_ms: u64::from_ne_bytes(*time_ms),
                client: SocketAddr::new(address, u16::from_ne_bytes([p0, p1])),
                transport: *transports.get(usize::from(transport))?,
                query,
                answer,
            })
        })
    }

    /// Encodes the header that precedes the query and the answer.
    pub(super) fn head(&self) -> [u8; HEADER_LENGTH] {
        let address = match self.client.ip() {
            IpAddr::V4(v4) => v4.to_ipv6_mapped(),
            IpAddr::V6(v6) => v6,
        };
        // The casts are lossless, because a DNS message has at most 65,535 bytes.
        let [query, answer] =
            [self.query, self.answer].map(|message| (message.len() as u16).to_ne_bytes());
        let (time, port) = (self.time_ms.to_ne_bytes(), self.client.port().to_ne_bytes());
        let mut head = [0; HEADER_LENGTH];
        let mut rest = head.as_mut_slice();
        for part in [&time[..], &address.octets(), &port, &[self.transport as u8], &query, &answer]
        {
            let _ = rest.write(part);
        }
        head
    }
}
