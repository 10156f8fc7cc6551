//! Constants from the IANA DNS registries.

pub use gslb_model::record::rtype;

pub mod class {
    pub const IN: u16 = 1;
    /// The CHAOS class, used to query a server's identity.
    pub const CH: u16 = 3;
    /// The ANY class, used by TSIG records.
    pub const ANY: u16 = 255;
}

/// Response codes, including the extended bits that are carried in the OPT record.
pub mod rcode {
    pub const NOERROR: u16 = 0;
    pub const FORMERR: u16 = 1;
    pub const SERVFAIL: u16 = 2;
    pub const NXDOMAIN: u16 = 3;
    pub const NOTIMP: u16 = 4;
    pub const REFUSED: u16 = 5;
    /// The name that results from DNAME substitution is too long (RFC 6672 2.2).
    pub const YXDOMAIN: u16 = 6;
    /// An update prerequisite failed, because an RRset exists that must not (RFC 2136 2.2).
    pub const YXRRSET: u16 = 7;
    pub const NXRRSET: u16 = 8;
    /// The server is not authoritative for the zone, or the TSIG signature is invalid.
    pub const NOTAUTH: u16 = 9;
    /// The name is not in the zone.
    pub const NOTZONE: u16 = 10;
    /// The EDNS version is not implemented (RFC 6891 6.1.3).
    pub const BADVERS: u16 = 16;
    /// The server cookie is missing or invalid (RFC 7873).
    pub const BADCOOKIE: u16 = 23;

    /// Returns the mnemonic of a response code, such as `SERVFAIL`.
    pub fn name(code: u16) -> String {
        let name = match code {
            NOERROR => "NOERROR",
            FORMERR => "FORMERR",
            SERVFAIL => "SERVFAIL",
            NXDOMAIN => "NXDOMAIN",
            NOTIMP => "NOTIMP",
            REFUSED => "REFUSED",
            YXDOMAIN => "YXDOMAIN",
            NOTAUTH => "NOTAUTH",
            BADVERS => "BADVERS",
            BADCOOKIE => "BADCOOKIE",
            other => return format!("RCODE{other}"),
        };
        name.to_owned()
    }
}

/// EDNS option codes.
pub mod option {
    /// Name server identifier (RFC 5001).
    pub const NSID: u16 = 3;
    /// EDNS Client Subnet, or ECS (RFC 7871).
    pub const SUBNET: u16 = 8;
    /// DNS cookie, which lets a client prove that its source address is not spoofed (RFC 7873).
    pub const COOKIE: u16 = 10;
    /// Idle timeout of a TCP connection (RFC 7828).
    pub const KEEPALIVE: u16 = 11;
    /// Padding that hides the length of an encrypted message (RFC 7830).
    pub const PADDING: u16 = 12;
    /// Extended DNS Error, which gives the reason for a response (RFC 8914).
    pub const EDE: u16 = 15;
    /// The serial of the zone that the response comes from (RFC 9660).
    pub const ZONE_VERSION: u16 = 19;
}
