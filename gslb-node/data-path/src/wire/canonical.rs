//! The canonical form of RDATA, which DNSSEC signatures cover (RFC 4034 6.2, RFC 6840 5.1).

use super::code::rtype;
use super::name;
use std::borrow::Cow;

/// Rare types whose RDATA names are lowercased for signing. Each entry has the type number, the offset of the first
/// name, and the number of names.
const RARE_TYPES: [(u16, usize, usize); 5] =
    [(17, 0, 2), (18, 2, 1), (21, 2, 1), (26, 2, 2), (36, 2, 1)];
const NAPTR: u16 = 35;

/// Returns the RDATA with its embedded names in lowercase, for the types that require this.
pub fn rdata(rtype: u16, rdata: &[u8]) -> Cow<'_, [u8]> {
    let (mut at, names) = match rtype {
        rtype::NS | rtype::CNAME | rtype::PTR | rtype::DNAME => (0, 1),
        rtype::MX => (2, 1),
        rtype::SOA => (0, 2),
        rtype::SRV => (6, 1),
        NAPTR => (naptr_name(rdata), 1),
        other => match RARE_TYPES.iter().find(|(rare, ..)| *rare == other) {
            Some((_, before, names)) => (*before, *names),
            None => return Cow::Borrowed(rdata),
        },
    };
    let mut lower = rdata.to_vec();
    for _ in 0..names {
        let Some(rest) = lower.get_mut(at..) else { break };
        let Some((length, _)) = name::length_at_start(rest) else { break };
        // Lowercasing leaves label lengths unchanged, because they are smaller than ASCII `A`.
        rest.iter_mut().take(length).for_each(u8::make_ascii_lowercase);
        at += length;
    }
    Cow::Owned(lower)
}

/// Returns the offset of the replacement name in NAPTR RDATA, which follows two numbers and three strings.
fn naptr_name(rdata: &[u8]) -> usize {
    (0..3).fold(4, |at, _| at + 1 + rdata.get(at).copied().map_or(0, usize::from))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn embedded_names_are_lowercased() {
        for (rtype, given, wanted) in [
            (rtype::NS, &b"\x02NS\x01Z\0"[..], &b"\x02ns\x01z\0"[..]),
            (rtype::MX, b"AB\x01M\0", b"AB\x01m\0"),
            (rtype::SOA, b"\x01A\0\x01B\0AAAA", b"\x01a\0\x01b\0AAAA"),
            (rtype::SRV, b"ABCDEF\x01T\0", b"ABCDEF\x01t\0"),
            (NAPTR, b"ABCD\x01U\x03SIP\0\x01R\0", b"ABCD\x01U\x03SIP\0\x01r\0"),
            (rtype::TXT, b"\x02AB", b"\x02AB"),
            (rtype::NS, b"\x09CUT", b"\x09CUT"),
        ] {
            assert_eq!(rdata(rtype, given), wanted, "{rtype}");
        }
    }
}
