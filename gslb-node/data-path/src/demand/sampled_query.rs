//! The samples that workers take: a steered query with its client, and any question with its response code.

use gslb_model::DnsName;
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::ops::RangeInclusive;

/// Number of leading bits of a client address that are kept.
const V4_BITS: u8 = 24;
const V6_BITS: u8 = 56;
/// Flag that marks an IPv6 prefix. It lies above the 56 bits of the prefix.
const V6_MARK: u64 = 1 << 63;

/// The /24 or /56 prefix of a client, packed into a `u64`. Longer prefixes are never stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ClientPrefix(pub(crate) u64);

impl ClientPrefix {
    pub fn from_address(address: IpAddr) -> Self {
        match address {
            IpAddr::V4(v4) => Self(u64::from(v4.to_bits() >> (32 - V4_BITS))),
            // The IPv6 flag does not overlap the 56 prefix bits.
            IpAddr::V6(v6) => Self((v6.to_bits() >> (128 - u32::from(V6_BITS))) as u64 | V6_MARK),
        }
    }

    pub(super) fn length(self) -> u8 {
        if self.0 & V6_MARK == 0 { V4_BITS } else { V6_BITS }
    }

    pub(super) fn range(self) -> SourceRange {
        source_range(self.address(), self.length())
    }

    pub fn address(self) -> IpAddr {
        if self.0 & V6_MARK == 0 {
            // An IPv4 prefix has only 24 bits, so the cast is lossless.
            IpAddr::V4(Ipv4Addr::from_bits((self.0 as u32) << (32 - V4_BITS)))
        } else {
            let bits = u128::from(self.0 & !V6_MARK) << (128 - u32::from(V6_BITS));
            IpAddr::V6(Ipv6Addr::from_bits(bits))
        }
    }
}

/// Consecutive addresses as numbers. IPv4 addresses are mapped into IPv6 (RFC 4291 2.5.5.2).
pub(crate) type SourceRange = RangeInclusive<u128>;

pub(crate) fn source_range(network: IpAddr, length: u8) -> SourceRange {
    let (first, length) = match network {
        IpAddr::V4(v4) => (v4.to_ipv6_mapped().to_bits(), length + 96),
        IpAddr::V6(v6) => (v6.to_bits(), length),
    };
    first..=first | u128::MAX.checked_shr(length.into()).unwrap_or(0)
}

/// One query for a steered name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SampledQuery {
    /// The statistics key of the name that answered the query. See
    /// [`Steered::key_of`](crate::compile::Steered::key_of).
    pub name: u64,
    /// The client's prefix, from the ECS option or else from the source address.
    pub client: ClientPrefix,
    /// The prefix of the source address.
    pub source: ClientPrefix,
    pub qtype: u16,
    /// The index of the region to which the answer pointed, as in the counters.
    pub region: u16,
}

/// One query for any name, and the response code that it got.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SampledQuestion {
    pub name: DnsName,
    pub qtype: u16,
    pub rcode: u16,
    /// Number of queries that the sample represents.
    pub queries: u32,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_keeps_family_and_leading_bits() {
        for (address, expected) in [
            ("203.0.113.77", "203.0.113.0"),
            ("0.0.0.1", "0.0.0.0"),
            ("255.255.255.255", "255.255.255.0"),
            ("2001:db8:1:23ff::9", "2001:db8:1:2300::"),
            ("::1", "::"),
            ("ffff:ffff:ffff:ffff:ffff::", "ffff:ffff:ffff:ff00::"),
        ] {
            let prefix = ClientPrefix::from_address(address.parse().unwrap());
            assert_eq!(prefix.address().to_string(), expected);
        }
    }
}
