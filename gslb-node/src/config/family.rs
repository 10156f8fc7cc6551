//! The address family: IPv4 or IPv6.

use geo::Prefix;
use std::net::IpAddr;
use std::str::FromStr;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Family {
    Ipv4,
    Ipv6,
}

impl Family {
    pub const ALL: [Self; 2] = [Self::Ipv4, Self::Ipv6];

    pub fn from_prefix(prefix: &Prefix) -> Self {
        Self::from_address(prefix.address())
    }

    pub fn from_address(address: IpAddr) -> Self {
        if address.is_ipv4() { Self::Ipv4 } else { Self::Ipv6 }
    }

    /// Returns the name used in configuration files, URL paths and `--json` output.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ipv4 => "ipv4",
            Self::Ipv6 => "ipv6",
        }
    }
}

impl FromStr for Family {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let text = text.trim().to_ascii_lowercase();
        let known = Self::ALL.into_iter().find(|family| family.as_str() == text);
        known.ok_or("expected ipv4 or ipv6")
    }
}
