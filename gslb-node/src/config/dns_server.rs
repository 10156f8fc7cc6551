//! The DNS servers that a node queries for the DS records of its zones or for host names.

use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DnsServer {
    /// The resolvers that are configured in the operating system.
    System,
    At(SocketAddr),
}

impl FromStr for DnsServer {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.eq_ignore_ascii_case("system") {
            return Ok(Self::System);
        }
        let with_port = text.parse::<IpAddr>().map(|ip| SocketAddr::new(ip, 53));
        let at = with_port.or_else(|_| text.parse());
        at.map(Self::At).map_err(|_| "expected \"system\", ADDRESS or ADDRESS:PORT")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_defaults_to_53() {
        let at = |text: &str| Ok(DnsServer::At(text.parse().unwrap()));
        assert_eq!("System".parse(), Ok(DnsServer::System));
        assert_eq!("192.0.2.1".parse(), at("192.0.2.1:53"));
        assert_eq!("2001:db8::1".parse(), at("[2001:db8::1]:53"));
        assert_eq!("[2001:db8::1]:5353".parse(), at("[2001:db8::1]:5353"));
        assert!("ns.example".parse::<DnsServer>().is_err());
    }
}
