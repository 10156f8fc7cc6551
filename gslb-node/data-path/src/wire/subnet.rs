//! EDNS Client Subnet (ECS, RFC 7871), with the strict validation of section 7.2.1.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The client subnet of a query, stored exactly as it must be echoed in the response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientSubnet {
    family: u16,
    source: u8,
    address: [u8; 16],
}

impl ClientSubnet {
    /// Parses the data of an ECS option. Returns `None` if it violates RFC 7871, in which case the query gets FORMERR.
    ///
    /// The option is rejected for an unknown family, a prefix longer than the family's addresses, an address length
    /// that does not match the prefix, bits set beyond the prefix, or a nonzero scope. Family 0 with /0 and no address
    /// is accepted, and means that the client's address must not be used.
    #[inline]
    pub fn read(data: &[u8]) -> Option<Self> {
        let (fixed, bytes) = data.split_first_chunk::<4>()?;
        let [f0, f1, source, scope] = *fixed;
        let family = u16::from_be_bytes([f0, f1]);
        let longest = match family {
            0 => 0,
            1 => 32,
            2 => 128,
            _ => return None,
        };
        if scope != 0 || source > longest || bytes.len() != usize::from(source.div_ceil(8)) {
            return None;
        }
        let past = match source % 8 {
            0 => 0,
            bits => 0xff >> bits,
        };
        if bytes.last().is_some_and(|last| last & past != 0) {
            return None;
        }
        let mut address = [0; 16];
        match bytes.len() {
            // Resolvers usually send /24, /32 or /56, so copy those lengths without a call to `memcpy`.
            3 => copy::<3>(&mut address, bytes),
            4 => copy::<4>(&mut address, bytes),
            7 => copy::<7>(&mut address, bytes),
            length => address.get_mut(..length)?.copy_from_slice(bytes),
        }
        Some(Self { family, source, address })
    }

    /// Returns the address and prefix length, or `None` if the client hides its address with /0.
    #[inline(always)]
    pub fn prefix(&self) -> Option<(IpAddr, u8)> {
        if self.source == 0 {
            return None;
        }
        let address = match (self.family, self.address) {
            (1, [a, b, c, d, ..]) => IpAddr::V4(Ipv4Addr::new(a, b, c, d)),
            (2, bytes) => IpAddr::V6(Ipv6Addr::from(bytes)),
            _ => return None,
        };
        Some((address, self.source))
    }

    /// Returns the length of the option's data in a response.
    #[inline]
    pub fn length(&self) -> usize {
        4 + usize::from(self.source.div_ceil(8))
    }

    /// Returns the fixed fields of the response option, with the answer's scope. The address bytes follow them.
    #[inline]
    pub fn echo(&self, scope: u8) -> [u8; 4] {
        let [f0, f1] = self.family.to_be_bytes();
        // A source prefix of /0 always gets scope 0 (RFC 7871 7.2.1).
        [f0, f1, self.source, if self.source == 0 { 0 } else { scope }]
    }

    /// Returns the address, zero-padded to 16 bytes.
    #[inline]
    pub fn padded_address(&self) -> &[u8; 16] {
        &self.address
    }

    #[inline]
    pub fn address_bytes(&self) -> &[u8] {
        self.address.get(..usize::from(self.source.div_ceil(8))).unwrap_or_default()
    }
}

/// Copies the first `N` bytes. The constant length lets the compiler inline the copy.
#[inline]
fn copy<const N: usize>(to: &mut [u8; 16], from: &[u8]) {
    if let (Some(to), Some(from)) = (to.first_chunk_mut::<N>(), from.first_chunk::<N>()) {
        *to = *from;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn option_is_validated_strictly() {
        let cases: &[(&[u8], bool, &str)] = &[
            (&[0, 1, 24, 0, 192, 0, 2], true, "IPv4 /24"),
            (&[0, 1, 32, 0, 192, 0, 2, 1], true, "IPv4 /32"),
            (&[0, 1, 33, 0, 192, 0, 2, 1, 0], false, "IPv4 /33"),
            (&[0, 1, 24, 0, 192, 0], false, "address too short"),
            (&[0, 1, 24, 0, 192, 0, 2, 0], false, "address too long"),
            (&[0, 1, 20, 0, 192, 0, 0x1f], false, "bits past the prefix"),
            (&[0, 1, 20, 0, 192, 0, 0x10], true, "no bits past the prefix"),
            (&[0, 1, 24, 24, 192, 0, 2], false, "scope in a query"),
            (&[0, 1, 0, 0], true, "IPv4 /0"),
            (&[0, 2, 0, 0], true, "IPv6 /0"),
            (&[0, 2, 56, 0, 0x20, 1, 0xd, 0xb8, 0, 0, 1], true, "IPv6 /56"),
            (
                &[0, 2, 129, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 0],
                false,
                "IPv6 /129",
            ),
            (&[0, 0, 0, 0], true, "family 0, hidden"),
            (&[0, 0, 8, 0, 1], false, "family 0 with an address"),
            (&[0, 3, 8, 0, 1], false, "unknown family"),
            (&[0, 1, 24], false, "cut short"),
            (&[], false, "empty"),
        ];
        for (data, good, case) in cases {
            assert_eq!(ClientSubnet::read(data).is_some(), *good, "{case}");
        }
    }

    #[test]
    fn echo_repeats_query_with_scope() {
        let subnet = ClientSubnet::read(&[0, 1, 20, 0, 192, 0, 0x10]).unwrap();
        assert_eq!(subnet.echo(17), [0, 1, 20, 17]);
        assert_eq!(subnet.address_bytes(), [192, 0, 0x10]);
        assert_eq!(subnet.prefix(), Some(("192.0.16.0".parse().unwrap(), 20)));
        let hidden = ClientSubnet::read(&[0, 1, 0, 0]).unwrap();
        assert_eq!((hidden.echo(24), hidden.prefix()), ([0, 1, 0, 0], None));
    }
}
