//! Parses the address of another DNS server, in the notations that name server configurations use.

use crate::document::input::Address;
use crate::monitor::Allowed;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

pub const DNS_PORT: u16 = 53;
/// The default port of DNS over TLS (RFC 7858 3.1).
pub const TLS_PORT: u16 = 853;

/// A server address such as `192.0.2.1`. A port can be written as `192.0.2.1:53`, `192.0.2.1@53` (Knot, NSD),
/// `192.0.2.1#53` or `192.0.2.1 port 53` (BIND).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServerAddress {
    ip: IpAddr,
    port: Option<u16>,
}

impl ServerAddress {
    pub fn or_port(self, port: u16) -> SocketAddr {
        SocketAddr::new(self.ip, self.port.unwrap_or(port))
    }
}

impl FromStr for ServerAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim().trim_end_matches(';').to_ascii_lowercase();
        let split = ["@", "#", " port "].iter().find_map(|mark| text.split_once(mark));
        let (ip, port) = match (text.parse::<SocketAddr>(), split) {
            (Ok(whole), _) => (Some(whole.ip()), Some(Ok(whole.port()))),
            (_, Some((ip, port))) => (address(ip), Some(port.trim().parse())),
            (_, None) => (address(&text), None),
        };
        let (Some(ip), Ok(port @ (None | Some(1..)))) = (ip, port.transpose()) else {
            return Err("expected an IP address, perhaps with a port: 192.0.2.1:53".to_owned());
        };
        if let Some(kind) = Allowed::needed_for(ip) {
            return Err(format!("the nodes do not send DNS to {} addresses", kind.keyword()));
        }
        if ip.is_unspecified() || ip.is_multicast() {
            return Err("expected the address of one server".to_owned());
        }
        Ok(Self { ip: ip.to_canonical(), port })
    }
}

fn address(text: &str) -> Option<IpAddr> {
    text.trim().parse().ok().map(|Address(ip)| ip)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_name_server_address_notations() {
        let read = |text: &str| text.parse().map(|at: ServerAddress| at.or_port(53).to_string());
        for text in ["192.0.2.1:54", "192.0.2.1@54", "192.0.2.1#54", " 192.0.2.1 PORT 54;"] {
            assert_eq!(read(text).unwrap(), "192.0.2.1:54", "{text}");
        }
        for text in ["2001:DB8::1", "[2001:db8::1]", "[2001:db8::1]:53", "2001:db8::1@53"] {
            assert_eq!(read(text).unwrap(), "[2001:db8::1]:53", "{text}");
        }
        for (text, reason) in [
            ("ns1.example.net", "expected an IP address"),
            ("192.0.2.1:0", "expected an IP address"),
            ("192.0.2.1@65536", "expected an IP address"),
            ("0.0.0.0", "one server"),
            ("169.254.0.7", "link-local"),
        ] {
            assert!(read(text).unwrap_err().contains(reason), "{text}");
        }
    }
}
