//! Node addresses in the form `host:port`, and the default ports.

use std::collections::BTreeSet;
use std::net::Ipv6Addr;
use std::str::FromStr;

/// An address in the form `host:port`, where the host is a host name or an IP address.
pub struct Dialable(pub String);

impl FromStr for Dialable {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (host, port) = text.rsplit_once(':').ok_or("expected HOST:PORT")?;
        let in_brackets = host.strip_circumfix('[', ']');
        let host_is_good = match in_brackets {
            Some(inner) => inner.parse::<Ipv6Addr>().is_ok(),
            None => {
                !host.is_empty()
                    && host.bytes().all(|b| b.is_ascii_alphanumeric() || b"-.".contains(&b))
            }
        };
        let port_is_good = port.parse::<u16>().is_ok_and(|port| port != 0);
        if host_is_good && port_is_good {
            Ok(Self(text.to_owned()))
        } else {
            Err("expected HOST:PORT")
        }
    }
}

pub fn is_dialable(text: &str) -> bool {
    text.parse::<Dialable>().is_ok()
}

/// Returns the host part of `host:port`, without the brackets of an IPv6 address.
pub fn host_of(address: &str) -> String {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    host.trim_start_matches('[').trim_end_matches(']').to_owned()
}

/// Returns the hosts that a node's certificate must name: the hosts of its API and Raft addresses.
pub fn hosts_of(api: &str, raft: &str) -> Vec<String> {
    let hosts: BTreeSet<String> = [api, raft].map(host_of).into_iter().collect();
    hosts.into_iter().collect()
}

pub const DNS_PORT: u16 = 53;
pub const API_PORT: u16 = 8053;
pub const RAFT_PORT: u16 = 8054;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dialable_requires_valid_host_and_port() {
        for good in ["a.example.net:1", "10.0.0.1:65535", "[2001:db8::1]:80"] {
            assert!(good.parse::<Dialable>().is_ok(), "{good}");
        }
        for bad in ["a", "a:0", ":1", "2001:db8::1:80", "[x]:1", "a b:1", "a:65536"] {
            assert!(bad.parse::<Dialable>().is_err(), "{bad}");
        }
    }

    #[test]
    fn hosts_are_unbracketed_and_deduplicated() {
        assert_eq!(host_of("[2001:db8::1]:53"), "2001:db8::1");
        assert_eq!(hosts_of("a.example:1", "a.example:2"), ["a.example"]);
    }
}
