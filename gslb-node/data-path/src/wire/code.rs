//! The numbers of the DNS registries that this program names.

pub use gslb_model::record::rtype;

pub mod class {
    pub const IN: u16 = 1;
    /// Chaos: used to ask a server who it is.
    pub const CH: u16 = 3;
    /// That of TSIG records.
    pub const ANY: u16 = 255;
}

/// Response codes, with the upper bits that travel in the OPT record.
pub mod rcode {
    pub const NOERROR: u16 = 0;
    pub const FORMERR: u16 = 1;
    pub const SERVFAIL: u16 = 2;
    pub const NXDOMAIN: u16 = 3;
    pub const NOTIMP: u16 = 4;
    pub const REFUSED: u16 = 5;
    /// The name that a DNAME record leads to is too long (RFC 6672 2.2).
    pub const YXDOMAIN: u16 = 6;
    /// Conditions of an update that do not hold (RFC 2136 2.2).
    pub const YXRRSET: u16 = 7;
    pub const NXRRSET: u16 = 8;
    /// Not authoritative for the zone, or the signature is wrong.
    pub const NOTAUTH: u16 = 9;
    /// The name is not in the zone.
    pub const NOTZONE: u16 = 10;
    /// The EDNS version is not implemented (RFC 6891 6.1.3).
    pub const BADVERS: u16 = 16;
    /// RFC 7873.
    pub const BADCOOKIE: u16 = 23;
}

/// EDNS option codes.
pub mod option {
    /// Which server answered (RFC 5001).
    pub const NSID: u16 = 3;
    /// The client's subnet (RFC 7871).
    pub const SUBNET: u16 = 8;
    /// What a client that did not forge its address sends back (RFC 7873).
    pub const COOKIE: u16 = 10;
    /// How long a connection may be idle (RFC 7828).
    pub const KEEPALIVE: u16 = 11;
    /// Hides the length of an encrypted message (RFC 7830).
    pub const PADDING: u16 = 12;
    /// Why the answer is as it is (RFC 8914).
    pub const EDE: u16 = 15;
    /// The serial of the zone that an answer is from (RFC 9660).
    pub const ZONE_VERSION: u16 = 19;
}
