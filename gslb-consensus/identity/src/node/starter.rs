//! Generates the initial `node.toml` of a node.

use super::address::host_of;
use std::net::{IpAddr, SocketAddr};

/// Parameters for a node's initial `node.toml`.
#[derive(Clone, Copy, Debug)]
pub struct Starter<'a> {
    pub name: &'a str,
    /// The Raft address at which other nodes reach this node, as `host:port`.
    pub raft: &'a str,
    /// The address at which operators reach the node's API, as `host:port`.
    pub api: &'a str,
    pub dns_port: u16,
    /// The machine's local address, if NAT translates the address that other machines use.
    pub listen: Option<IpAddr>,
}

/// Returns a `node.toml` that starts the node without further edits. The file belongs in the identity directory.
pub fn starter_file(Starter { name, raft, api, dns_port, listen }: Starter<'_>) -> String {
    let section = |section: &str, address: &str| {
        let port = address.rsplit_once(':').map_or("", |(_, port)| port);
        let address_lines = match (listen, host_of(address).parse::<IpAddr>()) {
            (Some(own @ IpAddr::V6(_)), _) => {
                format!("listen = \"[{own}]:{port}\"\nadvertise = \"{address}\"")
            }
            (Some(own), _) => format!("listen = \"{own}:{port}\"\nadvertise = \"{address}\""),
            // Omit `advertise`, because the listen address is also the advertised address. A port change then touches
            // only one line.
            (None, Ok(_)) => format!("listen = \"{address}\""),
            // Listen on all addresses, because the host name may resolve to an address that this machine does not have,
            // as behind NAT.
            (None, Err(_)) => format!("listen = \"0.0.0.0:{port}\"\nadvertise = \"{address}\""),
        };
        format!("\n[{section}]\n{address_lines}\n")
    };
    // Serve DNS on a single address if a specific listen address was given, or if the node has a loopback address. A
    // loopback address indicates a test setup with several nodes on one machine. Otherwise serve DNS on all addresses.
    let dns = match listen.map_or_else(|| host_of(api).parse::<IpAddr>(), Ok) {
        Ok(host) if host.is_loopback() || listen.is_some_and(|own| !own.is_unspecified()) => {
            format!("\"{}\"", SocketAddr::new(host, dns_port))
        }
        _ => format!("\"0.0.0.0:{dns_port}\", \"[::]:{dns_port}\""),
    };
    let parents = match host_of(api).parse::<IpAddr>() {
        Ok(host) if host.is_loopback() => "",
        _ => {
            "# Warns if the parent of a zone has a DS record that does not match the zone's key.\nparents = \"system\"\n"
        }
    };
    format!(
        "# Node {name}: gslb-node --config node.toml (paths are relative to this file)\n\
         identity = \".\"\ndata = \"data\"\n\n\
         [dns]\n# If a local resolver already uses port 53 on a loopback address, list the public addresses instead.\n\
         listen = [{dns}]\n# Without a quorum, keep removing endpoints that fail probes.\n\
         when_stale = \"failover\"\n# Maximum identical UDP responses per second to a /24 or /56. Use 0 behind a load balancer that hides client addresses.\n\
         rate_limit = 500\n{parents}{}{}\
         # If the RTT between nodes exceeds 25 ms, set timers = \"continent\"; above 100 ms, use \"global\".\n",
        section("api", api),
        section("raft", raft),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(raft: &str, api: &str, dns_port: u16, listen: Option<&str>) -> String {
        let listen = listen.map(|own| own.parse().unwrap());
        starter_file(Starter { name: "n1", raft, api, dns_port, listen })
    }

    #[test]
    fn host_name_is_advertised_with_wildcard_listener() {
        let public = text("10.0.0.1:8054", "api.example.net:8053", 53, None);
        for line in [
            "listen = \"0.0.0.0:8053\"\nadvertise = \"api.example.net:8053\"",
            "listen = \"10.0.0.1:8054\"\n",
            "listen = [\"0.0.0.0:53\", \"[::]:53\"]\n",
        ] {
            assert!(public.contains(line), "{public}");
        }
        let local = text("127.0.0.2:8054", "127.0.0.2:8053", 5353, None);
        assert!(local.contains("listen = [\"127.0.0.2:5353\"]\n"), "{local}");
        assert!(public.contains("parents = \"system\"\n") && !local.contains("parents"));
    }

    #[test]
    fn node_behind_nat_listens_on_local_address() {
        let own = text("192.0.2.53:8054", "192.0.2.53:8053", 53, Some("10.0.0.5"));
        for line in [
            "listen = [\"10.0.0.5:53\"]\n",
            "listen = \"10.0.0.5:8053\"\nadvertise = \"192.0.2.53:8053\"\n",
            "listen = \"10.0.0.5:8054\"\nadvertise = \"192.0.2.53:8054\"\n",
        ] {
            assert!(own.contains(line), "{own}");
        }
        let every = text("192.0.2.53:8054", "192.0.2.53:8053", 53, Some("0.0.0.0"));
        assert!(every.contains("listen = [\"0.0.0.0:53\", \"[::]:53\"]\n"), "{every}");
        assert!(every.contains("listen = \"0.0.0.0:8053\"\nadvertise"), "{every}");
    }
}
