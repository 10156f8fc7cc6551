//! Special-purpose address ranges: IPv6 ranges that embed an IPv4 address, and private ranges, which have no location.

use std::net::{Ipv4Addr, Ipv6Addr};

/// An IPv4 address that is embedded in an IPv6 address, and its bit position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Embedded {
    pub(crate) host: Ipv4Addr,
    /// Number of bits before the IPv4 address. Adding it to an IPv4 prefix length gives the IPv6 prefix length.
    offset: u8,
    /// Prefix length of the IPv6 range that embeds the address. In a Teredo address, the IPv4 address does not directly
    /// follow this prefix.
    range_length: u8,
}

impl Embedded {
    /// Converts an IPv4 prefix length for the embedded address to the matching IPv6 prefix length. Length 0 maps to the
    /// whole IPv6 range that embeds the address.
    pub(crate) fn length(self, v4_length: u8) -> u8 {
        if v4_length == 0 { self.range_length } else { self.offset + v4_length }
    }
}

/// The IPv6 ranges that embed IPv4 addresses, as (first address, prefix length): IPv4-mapped (RFC 4291 2.5.5.2), NAT64
/// (RFC 6052 2.1), Teredo (RFC 4380) and 6to4 (RFC 3056).
pub(crate) const EMBEDDING_RANGES: [(u128, u8); 4] =
    [(0xFFFF_0000_0000, 96), (0x0064_FF9B << 96, 96), (0x2001_0000 << 96, 32), (0x2002 << 112, 16)];

/// Extracts the IPv4 address embedded in `address`. Returns `None` if the address is outside the special ranges.
pub(crate) fn embedded(address: Ipv6Addr) -> Option<Embedded> {
    let bits = address.to_bits();
    let top = (bits >> 112) as u16;
    // Fast path for nearly all addresses: every special range is inside one of these four /16 prefixes.
    if !matches!(top, 0 | 0x0064 | 0x2001 | 0x2002) {
        return None;
    }
    let low = bits as u32;
    let (host, offset, space) = match top {
        0x2002 => ((bits >> 80) as u32, 16, 16),
        // Teredo stores the client's address inverted (RFC 4380 4).
        0x2001 if (bits >> 96) as u16 == 0 => (!low, 96, 32),
        0 if bits >> 32 == 0xFFFF => (low, 96, 96),
        0x0064 if bits >> 32 == 0x0064_FF9B << 64 => (low, 96, 96),
        _ => return None,
    };
    Some(Embedded { host: Ipv4Addr::from_bits(host), offset, range_length: space })
}

/// Returns the length of the shortest prefix around `address` that overlaps no IPv4-embedding range. The address itself
/// must be outside those ranges.
pub(crate) fn shortest_length_outside(address: Ipv6Addr) -> u8 {
    let common = |(first, _): &(u128, u8)| (first ^ address.to_bits()).leading_zeros() as u8;
    EMBEDDING_RANGES.iter().map(common).max().map_or(0, |shared| shared + 1)
}

/// The RFC 1918, shared (RFC 6598), loopback and link-local ranges, each as first address and prefix length.
pub(crate) const PRIVATE_V4: [(u32, u8); 6] = [
    (0x0A00_0000, 8),
    (0x6440_0000, 10),
    (0x7F00_0000, 8),
    (0xA9FE_0000, 16),
    (0xAC10_0000, 12),
    (0xC0A8_0000, 16),
];

/// The unique local (RFC 4193) and link-local ranges, each as the top 64 address bits and prefix length.
pub(crate) const PRIVATE_V6: [(u64, u8); 2] = [(0xFC00 << 48, 7), (0xFE80 << 48, 10)];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn embedded_ipv4_address_is_extracted() {
        let table = [
            ("::ffff:192.0.2.33", Some(96)),
            ("64:ff9b::192.0.2.33", Some(96)),
            ("2002:c000:221::1", Some(16)),
            ("2001:0:4136:e378:8000:63bf:3fff:fdde", Some(96)),
            ("::192.0.2.33", None),
            ("64:ff9b:1::192.0.2.33", None),
            ("2001:1::1", None),
            ("2001:db8::1", None),
            ("::fffe:192.0.2.33", None),
        ];
        for (text, offset) in table {
            let found = embedded(text.parse().unwrap());
            assert_eq!(found.map(|inner| inner.length(24)), offset.map(|o: u8| o + 24), "{text}");
            assert!(found.is_none_or(|inner| inner.host == Ipv4Addr::new(192, 0, 2, 33)), "{text}");
        }
    }

    #[test]
    fn shortest_length_outside_avoids_special_ranges() {
        for (text, length) in [("::1", 81), ("2003::", 16), ("2001:1::", 32), ("8000::", 1)] {
            assert_eq!(shortest_length_outside(text.parse().unwrap()), length, "{text}");
        }
    }
}
