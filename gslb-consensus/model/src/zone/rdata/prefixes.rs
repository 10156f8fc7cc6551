//! RDATA of APL records, which list address prefixes (RFC 3123).

use super::kind::{FormatError, Kind, invalid, take, take_array};
use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Any number of APL items, such as `1:192.0.2.0/24 !2:2001:db8::/32`.
pub(super) const PREFIXES: Kind = Kind {
    read: |input, out| {
        for word in input.rest() {
            let item = std::str::from_utf8(word.raw).ok().and_then(item);
            out.extend(
                item.ok_or_else(|| invalid(word, "is not a prefix such as 1:192.0.2.0/24"))?,
            );
        }
        Ok(())
    },
    write: |rdata, text| {
        let mut gap = "";
        while !rdata.is_empty() {
            text.push_str(std::mem::replace(&mut gap, " "));
            write_item(rdata, text)?;
        }
        Ok(())
    },
};

/// Encodes one APL item: the family, the prefix length, the negation flag, and the address without trailing zero
/// octets.
fn item(text: &str) -> Option<Vec<u8>> {
    let (excluded, text) = text.strip_prefix('!').map_or((0, text), |text| (0x80, text));
    let (family, text) = text.split_once(':')?;
    let (address, length) = text.split_once('/')?;
    let length: u8 = length.parse().ok()?;
    let (family, octets, max_length) = match (family, address.parse().ok()?) {
        ("1", IpAddr::V4(address)) => (1_u16, address.octets().to_vec(), 32),
        ("2", IpAddr::V6(address)) => (2, address.octets().to_vec(), 128),
        _ => return None,
    };
    let address_len = octets.iter().rposition(|octet| *octet != 0).map_or(0, |last| last + 1);
    let mut item = family.to_be_bytes().to_vec();
    item.extend([length, excluded | address_len as u8]);
    item.extend(octets.get(..address_len)?);
    (length <= max_length).then_some(item)
}

fn write_item(rdata: &mut &[u8], text: &mut String) -> Result<(), FormatError> {
    let family = u16::from_be_bytes(take_array(rdata)?);
    let [length, flag_and_len] = take_array(rdata)?;
    let octets = take(rdata, usize::from(flag_and_len & 0x7f))?;
    if octets.last() == Some(&0) {
        return Err(FormatError::Unrepresentable);
    }
    let fill = |size: usize| {
        let mut whole = octets.to_vec();
        whole.resize(size.max(octets.len()), 0);
        whole
    };
    let (address, max_length) = match family {
        1 => (<[u8; 4]>::try_from(fill(4)).map(|o| IpAddr::V4(Ipv4Addr::from(o))), 32),
        2 => (<[u8; 16]>::try_from(fill(16)).map(|o| IpAddr::V6(Ipv6Addr::from(o))), 128),
        _ => return Err(FormatError::Unrepresentable),
    };
    let address = address.map_err(|_| FormatError::Malformed)?;
    if length > max_length {
        return Err(FormatError::Malformed);
    }
    let mark = if flag_and_len & 0x80 > 0 { "!" } else { "" };
    let _ = write!(text, "{mark}{family}:{address}/{length}");
    Ok(())
}
