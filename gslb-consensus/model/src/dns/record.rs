//! Static resource records.

use super::name::DnsName;
use super::wire_name;
use std::cmp::Ordering;
use std::net::IpAddr;

/// RR type numbers.
pub mod rtype {
    pub const A: u16 = 1;
    pub const NS: u16 = 2;
    pub const CNAME: u16 = 5;
    pub const SOA: u16 = 6;
    pub const PTR: u16 = 12;
    /// Host information, used to answer ANY queries for names that have no other records (RFC 8482).
    pub const HINFO: u16 = 13;
    pub const MX: u16 = 15;
    pub const TXT: u16 = 16;
    pub const AAAA: u16 = 28;
    pub const SRV: u16 = 33;
    pub const NAPTR: u16 = 35;
    /// Redirects all names below its owner (RFC 6672).
    pub const DNAME: u16 = 39;
    pub const OPT: u16 = 41;
    /// Delegation signer, which is stored on the parent side of a zone cut.
    pub const DS: u16 = 43;
    pub const SSHFP: u16 = 44;
    pub const RRSIG: u16 = 46;
    pub const NSEC: u16 = 47;
    pub const DNSKEY: u16 = 48;
    pub const NSEC3: u16 = 50;
    pub const NSEC3PARAM: u16 = 51;
    pub const TLSA: u16 = 52;
    pub const SMIMEA: u16 = 53;
    pub const CDS: u16 = 59;
    pub const CDNSKEY: u16 = 60;
    pub const ZONEMD: u16 = 63;
    /// The SVCB record type (RFC 9460).
    pub const SVCB: u16 = 64;
    /// Service binding for HTTPS, which browsers query alongside A.
    pub const HTTPS: u16 = 65;
    /// Key negotiation. Like all types from TKEY (249) to AXFR (252), it denotes an operation and holds no zone data.
    pub const TKEY: u16 = 249;
    pub const TSIG: u16 = 250;
    pub const IXFR: u16 = 251;
    /// Full zone transfer. Like all types from TKEY (249) to AXFR (252), it denotes an operation and holds no zone
    /// data.
    pub const AXFR: u16 = 252;
    /// Any type. One RRset is a sufficient answer (RFC 8482).
    pub const ANY: u16 = 255;
}

/// An owned static resource record of class IN.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    pub owner: DnsName,
    pub rtype: u16,
    /// The TTL, in seconds.
    pub ttl: u32,
    /// The RDATA in wire format, with uncompressed names.
    pub rdata: Vec<u8>,
}

impl Record {
    pub fn as_ref(&self) -> RecordRef<'_> {
        let (owner, rdata) = (self.owner.wire(), self.rdata.as_slice());
        RecordRef { owner, rtype: self.rtype, ttl: self.ttl, rdata }
    }
}

/// A static resource record of class IN, borrowed from its zone's [`Records`](crate::zone::Records).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordRef<'a> {
    /// The owner name, in lower-case wire format.
    pub owner: &'a [u8],
    pub rtype: u16,
    /// The TTL, in seconds. All records of an RRset have the same TTL (RFC 2181 5.2).
    pub ttl: u32,
    /// The RDATA in wire format, with uncompressed names in any letter case.
    pub rdata: &'a [u8],
}

impl RecordRef<'_> {
    /// Returns the address in an A or AAAA record, or `None` for any other type.
    pub fn address(&self) -> Option<IpAddr> {
        match self.rtype {
            rtype::A => <[u8; 4]>::try_from(self.rdata).ok().map(IpAddr::from),
            rtype::AAAA => <[u8; 16]>::try_from(self.rdata).ok().map(IpAddr::from),
            _ => None,
        }
    }

    pub fn owner_name(&self) -> DnsName {
        DnsName::from_wire_unchecked(self.owner)
    }

    /// Returns whether the owner is `name` or a subdomain of it.
    pub fn is_in(&self, name: &DnsName) -> bool {
        wire_name::is_in(self.owner, name.wire())
    }

    /// Returns whether the owner equals the owner of `other` or is a subdomain of it.
    pub(crate) fn is_below(&self, other: &RecordRef<'_>) -> bool {
        wire_name::is_in(self.owner, other.owner)
    }

    /// Compares records in zone order: by owner (RFC 4034 6.1), then type, then RDATA.
    pub(crate) fn compare(&self, other: &RecordRef<'_>) -> Ordering {
        wire_name::compare(self.owner, other.owner)
            .then_with(|| self.rtype.cmp(&other.rtype))
            .then_with(|| self.rdata.cmp(other.rdata))
    }

    /// Returns whether this is an SVCB or HTTPS record with an `ipv4hint` or `ipv6hint` (RFC 9460 2.2, 7.3).
    pub fn has_address_hints(&self) -> bool {
        if ![rtype::SVCB, rtype::HTTPS].contains(&self.rtype) {
            return false;
        }
        // The RDATA consists of the priority, the target name, and the parameters, each with a key and a length.
        let mut rest = self.rdata.get(2..).unwrap_or_default();
        while let Some((length, more)) = rest.split_first() {
            rest = more.get(usize::from(*length)..).unwrap_or_default();
            if *length == 0 {
                break;
            }
        }
        while let Some(([key @ .., high, low], more)) = rest.split_first_chunk::<4>() {
            if matches!(key, [0, 4 | 6]) {
                return true;
            }
            let length = usize::from(u16::from_be_bytes([*high, *low]));
            rest = more.get(length..).unwrap_or_default();
        }
        false
    }

    pub(crate) fn is_same_rrset(&self, other: &RecordRef<'_>) -> bool {
        self.rtype == other.rtype && self.owner == other.owner
    }
}
