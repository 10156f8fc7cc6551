//! Checks the Ethernet, IP and UDP headers of a query, and rewrites them for its answer.

use std::net::{IpAddr, SocketAddr};

pub(crate) const IPV4: u16 = 0x0800;
pub(crate) const IPV6: u16 = 0x86dd;
/// The Ethernet types of IEEE 802.1Q and 802.1ad tags.
pub(crate) const VLAN_TYPES: [u16; 2] = [0x8100, 0x88a8];
pub(crate) const VLAN_TAGS_MAX: usize = 2;
pub(crate) const UDP: u8 = 17;

const IPV4_HEADER: usize = 20;
const IPV6_HEADER: usize = 40;
const UDP_HEADER: usize = 8;
/// The TTL or hop limit of answers, which is also the default of Linux.
const HOP_LIMIT: u8 = 64;

/// The headers of a valid UDP packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Packet {
    pub source: SocketAddr,
    pub destination: SocketAddr,
    /// Length of the UDP payload.
    pub length: usize,
    /// Offset of the UDP payload in the frame.
    pub(crate) payload_at: usize,
    /// The checksum of both IP addresses, which is the same for the answer.
    address_sum: u64,
}

impl Packet {
    /// Parses a frame that the program redirected. Returns `None` if a length or a checksum is wrong.
    #[inline]
    pub(crate) fn read(frame: &[u8]) -> Option<Self> {
        let mut ip_at = 14;
        for _ in 0..VLAN_TAGS_MAX {
            if VLAN_TYPES.contains(&be16(frame, ip_at - 2)?) {
                ip_at += 4;
            }
        }
        let ip = frame.get(ip_at..)?;
        match be16(frame, ip_at - 2)? {
            IPV4 if *ip.first()? == 0x45 && fold(sum(ip.get(..IPV4_HEADER)?)) == 0xffff => {
                let udp = ip.get(IPV4_HEADER..be16(ip, 2)?.into())?;
                Self::read_udp::<4>(ip.get(12..IPV4_HEADER)?, udp, ip_at + IPV4_HEADER)
            }
            IPV6 if ip.first()? >> 4 == 6 => {
                let udp = ip.get(IPV6_HEADER..IPV6_HEADER + usize::from(be16(ip, 4)?))?;
                Self::read_udp::<16>(ip.get(8..IPV6_HEADER)?, udp, ip_at + IPV6_HEADER)
            }
            _ => None,
        }
    }

    /// Parses the UDP header. `addresses` holds the source and the destination address, of `N` bytes each.
    #[inline]
    fn read_udp<const N: usize>(addresses: &[u8], udp: &[u8], udp_at: usize) -> Option<Self>
    where
        IpAddr: From<[u8; N]>,
    {
        let (udp_length, checksum) = (be16(udp, 4)?, be16(udp, 6)?);
        let udp = udp.get(..udp_length.into())?;
        let packet = Self {
            source: SocketAddr::new((*addresses.first_chunk()?).into(), be16(udp, 0)?),
            destination: SocketAddr::new((*addresses.last_chunk()?).into(), be16(udp, 2)?),
            length: udp.len().checked_sub(UDP_HEADER)?,
            payload_at: udp_at + UDP_HEADER,
            address_sum: sum(addresses),
        };
        let pseudo_header = packet.pseudo_header_sum(udp_length);
        let is_valid = match checksum {
            // Only IPv4 allows a sender to omit the checksum (RFC 8200 section 8.1).
            0 => packet.source.is_ipv4(),
            // Virtual devices deliver the packets of local senders with the checksum of the pseudo-header only.
            _ => fold(pseudo_header + sum(udp)) == 0xffff || checksum == fold(pseudo_header),
        };
        is_valid.then_some(packet)
    }

    /// Rewrites the headers for an answer of `length` bytes that has replaced the query. VLAN tags stay as they are.
    /// Returns the length of the new frame, or `None` if the answer does not fit.
    #[inline]
    pub(crate) fn write_reply(&self, frame: &mut [u8], length: usize, id: u16) -> Option<usize> {
        let frame = frame.get_mut(..self.payload_at + length)?;
        let udp_length = u16::try_from(UDP_HEADER + length).ok()?;
        let (headers, udp) = frame.split_at_mut_checked(self.payload_at - UDP_HEADER)?;
        swap_halves(headers.first_chunk_mut::<12>()?);
        if self.source.is_ipv4() {
            let (fields, addresses) = headers.last_chunk_mut::<IPV4_HEADER>()?.split_at_mut(12);
            // Like the sockets, leave the "don't fragment" flag clear.
            let total_length = udp_length + IPV4_HEADER as u16;
            let mut words = [0x4500, total_length, id, 0, u16::from_be_bytes([HOP_LIMIT, UDP]), 0];
            words[5] = !fold(words.iter().copied().map(word).sum::<u64>() + self.address_sum);
            fields.copy_from_slice(words.map(u16::to_be_bytes).as_flattened());
            swap_halves(addresses);
        } else {
            let (fields, addresses) = headers.last_chunk_mut::<IPV6_HEADER>()?.split_at_mut(8);
            let words = [0x6000, 0, udp_length, u16::from_be_bytes([UDP, HOP_LIMIT])];
            fields.copy_from_slice(words.map(u16::to_be_bytes).as_flattened());
            swap_halves(addresses);
        }
        let (fields, payload) = udp.split_first_chunk_mut::<UDP_HEADER>()?;
        let mut words = [self.destination.port(), self.source.port(), udp_length, 0];
        let header_sum: u64 = words.iter().copied().map(word).sum();
        words[3] = match !fold(self.pseudo_header_sum(udp_length) + header_sum + sum(payload)) {
            // Zero would mean that there is no checksum (RFC 768).
            0 => 0xffff,
            checksum => checksum,
        };
        fields.copy_from_slice(words.map(u16::to_be_bytes).as_flattened());
        Some(frame.len())
    }

    #[inline]
    fn pseudo_header_sum(&self, udp_length: u16) -> u64 {
        self.address_sum + word(UDP.into()) + word(udp_length)
    }
}

#[inline]
fn be16(bytes: &[u8], at: usize) -> Option<u16> {
    bytes.get(at..)?.first_chunk().copied().map(u16::from_be_bytes)
}

#[inline]
fn swap_halves(bytes: &mut [u8]) {
    let (first, second) = bytes.split_at_mut(bytes.len() / 2);
    first.swap_with_slice(second);
}

/// Adds up bytes for the Internet checksum. Sums are little-endian until [`fold`], which gives the same result as
/// swapping each word (RFC 1071 section 2).
#[inline]
fn sum(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks();
    let rest = rest.iter().rev().fold(0, |sum, byte| sum << 8 | u64::from(*byte));
    words.iter().fold(rest, |sum, word| sum + u64::from(u32::from_le_bytes(*word)))
}

/// Returns the contribution of a 16-bit field to a [`sum`].
#[inline]
fn word(field: u16) -> u64 {
    field.swap_bytes().into()
}

/// Reduces a [`sum`] to the 16-bit one's complement sum.
#[inline]
fn fold(sum: u64) -> u16 {
    let half = (sum.wrapping_add(sum.rotate_left(32)) >> 32) as u32;
    ((half.wrapping_add(half.rotate_left(16)) >> 16) as u16).swap_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use etherparse::{PacketBuilder, VlanId};
    use proptest::collection::vec;
    use proptest::prelude::*;

    /// Builds a frame with an independent implementation. The ports determine the hardware addresses.
    fn build(from: SocketAddr, to: SocketAddr, tags: usize, payload: &[u8]) -> Vec<u8> {
        let header = match (from.ip(), to.ip()) {
            (IpAddr::V4(from), IpAddr::V4(to)) => {
                let ip = etherparse::Ipv4Header::new(0, 64, UDP.into(), from.octets(), to.octets());
                let ip = etherparse::Ipv4Header { dont_fragment: false, ..ip.unwrap() };
                etherparse::IpHeaders::Ipv4(ip, Default::default())
            }
            (IpAddr::V6(from), IpAddr::V6(to)) => {
                let (source, destination) = (from.octets(), to.octets());
                let ip = etherparse::Ipv6Header {
                    source,
                    destination,
                    hop_limit: 64,
                    ..Default::default()
                };
                etherparse::IpHeaders::Ipv6(ip, Default::default())
            }
            _ => unreachable!(),
        };
        let link = PacketBuilder::ethernet2([from.port() as u8; 6], [to.port() as u8; 6]);
        let vlan = |id| VlanId::try_new(id).unwrap();
        let ip = match tags {
            0 => link.ip(header),
            1 => link.single_vlan(vlan(7)).ip(header),
            _ => link.double_vlan(vlan(7), vlan(8)).ip(header),
        };
        let mut frame = Vec::new();
        ip.udp(from.port(), to.port()).write(&mut frame, payload).unwrap();
        frame
    }

    fn addresses() -> impl Strategy<Value = [SocketAddr; 2]> {
        prop_oneof![
            any::<[([u8; 4], u16); 2]>().prop_map(|pair| pair.map(SocketAddr::from)),
            any::<[([u8; 16], u16); 2]>().prop_map(|pair| pair.map(SocketAddr::from)),
        ]
    }

    #[test]
    fn zero_checksum_is_valid_for_ipv4_only_and_is_never_sent() {
        for address in ["192.0.2.1:53", "[2001:db8::1]:53"] {
            let address: SocketAddr = address.parse().unwrap();
            let mut frame = build(address, address, 0, &[0, 0]);
            let (packet, end) = (Packet::read(&frame).unwrap(), frame.len());
            // Moving the checksum into the payload makes the correct checksum zero.
            swap_halves(&mut frame[end - 4..]);
            assert_eq!(Packet::read(&frame).is_some(), address.is_ipv4());
            packet.write_reply(&mut frame, 2, 0).unwrap();
            assert_eq!(be16(&frame, end - 4), Some(0xffff));
            assert_eq!(packet.write_reply(&mut frame, 3, 0), None, "the frame is too small");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            ..ProptestConfig::with_cases(500)
        })]

        #[test]
        fn reply_equals_a_frame_built_from_scratch(
            [client, server] in addresses(),
            tags in 0..=VLAN_TAGS_MAX,
            query in vec(any::<u8>(), 0..80),
            answer in vec(any::<u8>(), 0..=1_232),
        ) {
            let mut frame = build(client, server, tags, &query);
            frame.resize(1_400, 0xaa);
            let packet = Packet::read(&frame).unwrap();
            prop_assert_eq!((packet.source, packet.destination), (client, server));
            prop_assert_eq!(&frame[packet.payload_at..][..packet.length], &query[..]);
            frame[packet.payload_at..][..answer.len()].copy_from_slice(&answer);
            let length = packet.write_reply(&mut frame, answer.len(), 0).unwrap();
            prop_assert_eq!(&frame[..length], &build(server, client, tags, &answer)[..]);
        }

        #[test]
        fn damage_never_changes_an_accepted_query(
            [client, server] in addresses(),
            tags in 0..=VLAN_TAGS_MAX,
            at: prop::sample::Index,
            flipped in 1..=u8::MAX,
        ) {
            let mut frame = build(client, server, tags, b"a query");
            let (intact, at) = (Packet::read(&frame), at.index(frame.len()));
            prop_assert_eq!(Packet::read(&frame[..at]), None);
            frame[at] ^= flipped;
            let damaged = Packet::read(&frame);
            prop_assert!(damaged.is_none() || (damaged == intact && frame.ends_with(b"a query")));
        }
    }
}
