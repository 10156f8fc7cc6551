//! RDATA fields for IP addresses, hardware addresses and ILNP locators.

use super::kind::{FieldError, FormatError, Input, Kind, invalid, take_array};
use std::fmt::Write as _;
use std::net::{Ipv4Addr, Ipv6Addr};

pub(super) const IPV4: Kind = Kind {
    read: |input, out| {
        let word = input.word()?;
        let text = std::str::from_utf8(word.raw).unwrap_or_default();
        let address: Ipv4Addr =
            text.parse().map_err(|_| invalid(word, "is not an IPv4 address"))?;
        out.extend(address.octets());
        Ok(())
    },
    write: |rdata, text| {
        let _ = write!(text, "{}", Ipv4Addr::from(take_array::<4>(rdata)?));
        Ok(())
    },
};

pub(super) const IPV6: Kind = Kind {
    read: |input, out| {
        let word = input.word()?;
        let text = std::str::from_utf8(word.raw).unwrap_or_default();
        let address: Ipv6Addr =
            text.parse().map_err(|_| invalid(word, "is not an IPv6 address"))?;
        out.extend(address.octets());
        Ok(())
    },
    write: |rdata, text| {
        let _ = write!(text, "{}", Ipv6Addr::from(take_array::<16>(rdata)?));
        Ok(())
    },
};

/// An EUI-48 address, such as `00-00-5e-00-53-2a` (RFC 7043 3.2).
pub(super) const EUI48: Kind = Kind {
    read: |input, out| {
        let error_text = "is not an EUI-48 address such as 00-00-5e-00-53-2a";
        read_groups::<6>(input, b'-', 2, error_text, out)
    },
    write: |rdata, text| write_groups(&take_array::<6>(rdata)?, '-', 1, text),
};

/// An EUI-64 address, such as `00-00-5e-ef-10-00-00-2a` (RFC 7043 4.2).
pub(super) const EUI64: Kind = Kind {
    read: |input, out| {
        let error_text = "is not an EUI-64 address such as 00-00-5e-ef-10-00-00-2a";
        read_groups::<8>(input, b'-', 2, error_text, out)
    },
    write: |rdata, text| write_groups(&take_array::<8>(rdata)?, '-', 1, text),
};

/// A 64-bit ILNP node ID or locator, such as `2001:db8:1140:1000` (RFC 6742 2.1).
pub(super) const LOCATOR: Kind = Kind {
    read: |input, out| {
        read_groups::<8>(input, b':', 4, "is not a value such as 2001:db8:1140:1000", out)
    },
    write: |rdata, text| write_groups(&take_array::<8>(rdata)?, ':', 2, text),
};

fn read_groups<const N: usize>(
    input: &mut Input<'_, '_>,
    separator: u8,
    digits: usize,
    error_text: &str,
    out: &mut Vec<u8>,
) -> Result<(), FieldError> {
    let word = input.word()?;
    out.extend(grouped::<N>(word.raw, separator, digits).ok_or_else(|| invalid(word, error_text))?);
    Ok(())
}

/// Parses exactly `N` octets from groups of at most `digits` hexadecimal digits.
fn grouped<const N: usize>(raw: &[u8], separator: u8, digits: usize) -> Option<[u8; N]> {
    let mut octets = Vec::with_capacity(N);
    for group in raw.split(|byte| *byte == separator) {
        let text =
            std::str::from_utf8(group).ok().filter(|t| !t.is_empty() && t.len() <= digits)?;
        let value = u16::from_str_radix(text, 16).ok().filter(|_| !text.starts_with('+'))?;
        octets.extend(value.to_be_bytes().iter().skip(2 - digits / 2));
    }
    octets.try_into().ok()
}

fn write_groups(
    octets: &[u8],
    separator: char,
    size: usize,
    text: &mut String,
) -> Result<(), FormatError> {
    for (at, octet) in octets.iter().enumerate() {
        if at > 0 && at % size == 0 {
            text.push(separator);
        }
        let _ = write!(text, "{octet:02x}");
    }
    Ok(())
}
