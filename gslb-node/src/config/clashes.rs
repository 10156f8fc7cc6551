//! Finds listeners in one file whose addresses conflict.

use std::net::{IpAddr, SocketAddr};

use super::node_config::NodeConfig;

/// A listening socket of the node. All listeners use TCP, and the DNS listener also uses UDP.
struct Listener {
    path: &'static str,
    address: SocketAddr,
}

impl Listener {
    /// Returns whether this listener would accept connections to the local address `ip`.
    fn covers(&self, ip: IpAddr) -> bool {
        // `[::]` also covers all IPv4 addresses, except for DNS listeners, which open one socket per address family.
        let is_wildcard = self.address.ip().is_unspecified();
        let is_dual_stack = self.address.is_ipv6() && !self.path.starts_with("dns.");
        self.address.ip() == ip
            || is_wildcard && (is_dual_stack || self.address.is_ipv4() == ip.is_ipv4())
    }

    fn clashes_with(&self, other: &Self) -> bool {
        let same_port = self.address.port() == other.address.port() && self.address.port() != 0;
        same_port && (self.covers(other.address.ip()) || other.covers(self.address.ip()))
    }
}

/// Returns the field path and an error message for every listener that conflicts with an earlier one.
pub(super) fn clashes(config: &NodeConfig) -> Vec<(&'static str, String)> {
    let dns = config.dns.listen.iter().map(|address| ("dns.listen", *address));
    let tls = config.dns.tls.iter().flat_map(|tls| &tls.listen);
    let dns = dns.chain(tls.map(|address| ("dns.tls.listen", *address)));
    let others = [("api.listen", config.api.listen), ("raft.listen", config.raft.listen)];
    let plain = config.api.plain.map(|address| ("api.plain", address));
    let all = dns.chain(others).chain(plain);
    let all: Vec<Listener> = all.map(|(path, address)| Listener { path, address }).collect();
    let mut found = Vec::new();
    for (index, listener) in all.iter().enumerate() {
        let before = all.iter().take(index).find(|other| listener.clashes_with(other));
        let Some(Listener { path, address }) = before else { continue };
        let own = listener.address;
        let message = if own == *address {
            format!("{own} is also used by {path}: each needs its own port")
        } else {
            format!(
                "{own} overlaps with {address} of {path}: list single addresses instead of 0.0.0.0 or \
                 [::], or use another port"
            )
        };
        found.push((listener.path, message));
    }
    found.extend(checked_through_proxy(config).map(|message| ("dns.proxy_from", message)));
    found.extend(anycast_source(config).map(|message| ("dns.transfer_source", message)));
    found
}

/// Returns an error if `transfer_source` contains an anycast address.
fn anycast_source(config: &NodeConfig) -> Option<String> {
    let anycast = config.anycast_addresses();
    let source = config.dns.transfer_source.iter().find(|source| anycast.contains(source))?;
    Some(format!(
        "{source} is an anycast address, so responses could reach another node: use an address of this node alone"
    ))
}

/// Returns an error if `proxy_from` contains an anycast address. The node's self-checks come from that address and have
/// no PROXY header, so they would fail.
fn checked_through_proxy(config: &NodeConfig) -> Option<String> {
    config.anycast.iter().flat_map(|anycast| &anycast.addresses).find_map(|own| {
        let proxies = config.dns.proxy_from.iter().find(|prefix| prefix.contains(own.ip()))?;
        Some(format!(
            "{proxies} contains the anycast address {}, so the node's checks of itself would fail: \
             list single proxies",
            own.ip()
        ))
    })
}

#[cfg(test)]
mod tests {
    use crate::config::read;
    use std::path::Path;

    /// Returns the configuration errors of a file with these listeners.
    fn errors(dns: &[&str], api: &str, raft: &str) -> Vec<String> {
        let text = format!(
            "[dns]\nlisten = {dns:?}\n[api]\nadvertise = \"a:1\"\nlisten = \"{api}\"\n\
             [raft]\nadvertise = \"a:2\"\nlisten = \"{raft}\"\n"
        );
        match read(&text, Path::new("node.toml")) {
            Ok(_) => Vec::new(),
            Err(diagnostics) => diagnostics.0.iter().map(ToString::to_string).collect(),
        }
    }

    #[test]
    fn conflicting_listeners_report_line_and_field() {
        let (dns, own, other) = ("192.0.2.1:53", "192.0.2.1:8053", "192.0.2.1:8054");
        let plain = "0.0.0.0:8053\"\nplain = \"127.0.0.1:8053";
        let (in_dns, in_raft) = ("2: dns.listen", "8: raft.listen");
        for (dns, api, raft, at, expected) in [
            (&[dns][..], own, own, in_raft, "192.0.2.1:8053 is also used by api.listen"),
            (&[dns], own, "0.0.0.0:8053", in_raft, "0.0.0.0:8053 overlaps with 192.0.2.1:8053"),
            (&[dns], own, "[::]:8053", in_raft, "[::]:8053 overlaps with 192.0.2.1:8053"),
            (
                &["0.0.0.0:8054"],
                own,
                other,
                in_raft,
                "192.0.2.1:8054 overlaps with 0.0.0.0:8054 of dns",
            ),
            (&["0.0.0.0:53", dns], own, other, in_dns, "192.0.2.1:53 overlaps with 0.0.0.0:53"),
            (
                &[dns],
                plain,
                other,
                "6: api.plain",
                "127.0.0.1:8053 overlaps with 0.0.0.0:8053 of api.listen",
            ),
        ] {
            let (found, expected) = (errors(dns, api, raft), format!("node.toml:{at}: {expected}"));
            assert!(found.len() == 1 && found[0].starts_with(&expected), "{expected}\n{found:#?}");
        }
    }

    #[test]
    fn anycast_address_is_no_transfer_source() {
        let text = "[dns]\ntransfer_source = \"192.0.2.53\"\n[anycast]\naddresses = [\"192.0.2.53\"]\nas = 65010\n\
                    [[anycast.routers]]\naddress = \"10.0.0.1\"\nas = 65011\n";
        let error = read(text, Path::new("node.toml")).unwrap_err().to_string();
        assert!(error.contains(":2: dns.transfer_source: 192.0.2.53 is an anycast"), "{error}");
    }

    #[test]
    fn compatible_listeners_do_not_clash() {
        for (dns, api, raft) in [
            (&["0.0.0.0:53", "[::]:53"][..], "0.0.0.0:8053", "0.0.0.0:8054"),
            (&["127.0.0.1:0"], "127.0.0.1:0", "127.0.0.1:0"),
            (&["192.0.2.1:53"], "192.0.2.2:53", "192.0.2.3:53"),
            (&["[::]:8053"], "0.0.0.0:8053", "192.0.2.3:53"),
        ] {
            assert_eq!(errors(dns, api, raft), [""; 0]);
        }
    }
}
