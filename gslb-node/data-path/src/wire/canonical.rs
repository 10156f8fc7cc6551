//! The canonical form of RDATA, which DNSSEC signatures cover (RFC 4034 6.2, RFC 6840 5.1).

use gslb_model::zone::lowercase_names;
use std::borrow::Cow;

/// Returns the RDATA with its embedded names in lowercase, for the types that require this.
pub fn rdata(rtype: u16, rdata: &[u8]) -> Cow<'_, [u8]> {
    // RFC 4034 lists the types with names up to DNAME. Later types, such as HTTPS, are signed in their own letter case
    // (RFC 3597 7).
    if rtype <= super::code::rtype::DNAME {
        lowercase_names(rtype, rdata)
    } else {
        Cow::Borrowed(rdata)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::code::rtype;

    const MINFO: u16 = 14;
    const NAPTR: u16 = 35;

    #[test]
    fn embedded_names_are_lowercased() {
        for (rtype, given, wanted) in [
            (rtype::NS, &b"\x02NS\x01Z\0"[..], &b"\x02ns\x01z\0"[..]),
            (rtype::MX, b"AB\x01M\0", b"AB\x01m\0"),
            (rtype::SOA, b"\x01A\0\x01B\0AAAA", b"\x01a\0\x01b\0AAAA"),
            (rtype::SRV, b"ABCDEF\x01T\0", b"ABCDEF\x01t\0"),
            (NAPTR, b"ABCD\x01U\x03SIP\0\x01R\0", b"ABCD\x01U\x03SIP\0\x01r\0"),
            (MINFO, b"\x01A\0\x01B\0", b"\x01a\0\x01b\0"),
            (rtype::HTTPS, b"\0\x01\x01T\0", b"\0\x01\x01T\0"),
            (rtype::NSEC, b"\x01N\0", b"\x01N\0"),
            (rtype::TXT, b"\x02AB", b"\x02AB"),
            (rtype::NS, b"\x09CUT", b"\x09CUT"),
        ] {
            assert_eq!(rdata(rtype, given), wanted, "{rtype}");
        }
    }
}
