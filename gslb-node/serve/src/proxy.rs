//! The PROXY protocol, version 2. A proxy sends the client's address at the start of each datagram or connection.

use geo::Prefix;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncReadExt};

const SIGNATURE: &[u8; 12] = b"\r\n\r\n\0\r\nQUIT\n";
/// Length of the fixed part of the header: signature, version and command, family and transport, and remaining length.
const FIXED_LENGTH: usize = 16;
/// Maximum length of the address block: two IPv6 addresses and two ports.
const ADDRESSES_MAX: usize = 36;

/// The version 2 command bytes. With `LOCAL` the proxy sends its own request, such as a health check. With `PROXY` it
/// relays a client's request.
const LOCAL: u8 = 0x20;
const PROXY: u8 = 0x21;

/// The trusted proxies, which must send a PROXY header. A header from any other source is treated as a malformed DNS
/// message.
#[derive(Clone, Debug, Default)]
pub struct Proxies(Arc<[Prefix]>);

impl Proxies {
    pub fn new(prefixes: &[Prefix]) -> Self {
        Self(prefixes.into())
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn contains(&self, address: IpAddr) -> bool {
        self.0.iter().any(|prefix| prefix.contains(address))
    }
}

#[doc(hidden)] // Public only for the fuzz target in `tests/fuzz`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProxyHeader {
    /// Total length of the header in bytes, including the optional fields, which are skipped.
    pub length: usize,
    /// The client's address. `None` if the header has no IP address, in which case the proxy counts as the client.
    pub client: Option<SocketAddr>,
}

impl ProxyHeader {
    /// Parses a PROXY header. `bytes` must extend at least to the end of the address block.
    pub fn read(bytes: &[u8]) -> Option<Self> {
        let length = stated_length(bytes)?;
        let ([.., command, family, _, _], rest) = bytes.split_first_chunk::<FIXED_LENGTH>()?;
        let addresses = rest.get(..length - FIXED_LENGTH).unwrap_or(rest);
        let client = match (*command, family >> 4, family & 0x0f) {
            (LOCAL, ..) => None,
            (PROXY, 1, 1 | 2) => Some(source::<4>(addresses)?),
            (PROXY, 2, 1 | 2) => Some(source::<16>(addresses)?),
            // The address family is unspecified or a Unix socket.
            (PROXY, 0..=3, 0..=2) => None,
            _ => return None,
        };
        Some(Self { length, client })
    }

    /// Reads a PROXY header from a stream without consuming any bytes after the header.
    pub async fn receive(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Self> {
        let mut bytes = [0; FIXED_LENGTH + ADDRESSES_MAX];
        let (fixed, addresses) = bytes.split_at_mut(FIXED_LENGTH);
        stream.read_exact(fixed).await?;
        let rest = stated_length(fixed).ok_or(io::ErrorKind::InvalidData)? - FIXED_LENGTH;
        let (addresses, _) = addresses.split_at_mut(rest.min(ADDRESSES_MAX));
        stream.read_exact(addresses).await?;
        let optional = (rest - addresses.len()) as u64;
        if optional > 0
            && tokio::io::copy(&mut stream.take(optional), &mut tokio::io::sink()).await? < optional
        {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(Self::read(&bytes).ok_or(io::ErrorKind::InvalidData)?)
    }
}

fn stated_length(bytes: &[u8]) -> Option<usize> {
    let [_, _, high, low] = *bytes.strip_prefix(SIGNATURE)?.first_chunk()?;
    Some(FIXED_LENGTH + usize::from(u16::from_be_bytes([high, low])))
}

/// Returns the source address and port from an address block, which holds two `N`-byte addresses followed by two ports.
fn source<const N: usize>(bytes: &[u8]) -> Option<SocketAddr>
where
    IpAddr: From<[u8; N]>,
{
    let address = IpAddr::from(*bytes.first_chunk::<N>()?).to_canonical();
    let [high, low, _, _] = *bytes.get(2 * N..)?.first_chunk()?;
    Some(SocketAddr::new(address, u16::from_be_bytes([high, low])))
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use proptest::collection::vec;
    use proptest::prelude::*;

    fn header(command: u8, family: u8, rest: &[u8]) -> Vec<u8> {
        [&SIGNATURE[..], &[command, family], &(rest.len() as u16).to_be_bytes(), rest].concat()
    }

    fn header_for_client(client: SocketAddr, optional: &[u8]) -> Vec<u8> {
        let (family, address) = match client.ip() {
            IpAddr::V4(v4) => (0x12, v4.octets().to_vec()),
            IpAddr::V6(v6) => (0x21, v6.octets().to_vec()),
        };
        let (server, port) = (vec![9; address.len()], client.port().to_be_bytes());
        header(PROXY, family, &[&address[..], &server, &port, &[0, 53], optional].concat())
    }

    /// Parses `bytes` both as a datagram and as a stream, and asserts that the results are equal.
    fn read(bytes: &[u8]) -> Option<ProxyHeader> {
        let from_datagram = ProxyHeader::read(bytes).filter(|header| header.length <= bytes.len());
        let mut rest = bytes;
        let from_stream = ProxyHeader::receive(&mut rest).now_or_never().unwrap().ok();
        assert_eq!(from_datagram, from_stream);
        assert!(from_stream.is_none_or(|header| header.length + rest.len() == bytes.len()));
        from_stream
    }

    #[test]
    fn header_without_ip_address_has_no_client() {
        for (command, family, rest) in
            [(LOCAL, 0, 0), (LOCAL, 0x11, 12), (LOCAL, 0xff, 3), (PROXY, 0, 0), (PROXY, 0x31, 216)]
        {
            let expected = ProxyHeader { length: FIXED_LENGTH + rest, client: None };
            assert_eq!(read(&header(command, family, &vec![1; rest])), Some(expected));
        }
    }

    #[test]
    fn invalid_headers_are_rejected() {
        for (command, family, rest) in [
            (0x11, 0x11, 12),
            (0x22, 0x11, 12),
            (PROXY, 0x41, 12),
            (PROXY, 0x13, 12),
            (PROXY, 0x11, 11),
            (PROXY, 0x21, 35),
        ] {
            let bytes = [header(command, family, &vec![1; rest]), vec![0; 40]].concat();
            assert_eq!(read(&bytes), None, "{command:x} {family:x} {rest}");
        }
        assert_eq!(read(b"PROXY TCP4 192.0.2.1 192.0.2.2 4000 53\r\n"), None);
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 1_000,
            rng_seed: proptest::test_runner::RngSeed::Fixed(2),
            ..ProptestConfig::default()
        })]

        #[test]
        fn client_address_round_trips(ip: IpAddr, port: u16, optional in vec(any::<u8>(), 0..40)) {
            let bytes = header_for_client(SocketAddr::new(ip, port), &optional);
            let client = Some(SocketAddr::new(ip.to_canonical(), port));
            let expected = ProxyHeader { length: bytes.len(), client };
            prop_assert_eq!(read(&[&bytes[..], b"query"].concat()), Some(expected));
            prop_assert_eq!(read(&bytes[..bytes.len() - 1]), None);
        }

        #[test]
        fn damaged_header_parses_equally_on_both_transports(
            client: SocketAddr,
            changes in vec((10..28_usize, any::<u8>()), 1..4),
        ) {
            let mut bytes = [header_for_client(client, &[]), vec![7; 200]].concat();
            changes.into_iter().for_each(|(at, byte)| bytes[at] = byte);
            prop_assert!(read(&bytes).is_none() || bytes.starts_with(SIGNATURE));
        }
    }
}
