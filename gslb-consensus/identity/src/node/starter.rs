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
    /// The value of `timers`. If `None`, the file leaves the Raft timers at their default.
    pub timers: Option<&'a str>,
    /// The Raft addresses of the nodes that an observer follows. Empty for a member.
    pub upstreams: &'a [String],
    /// The value of `site`. If `None`, the file has only a comment about the setting.
    pub site: Option<&'a str>,
    /// The code of the node's continent. Versions before 0.7 reject the field, so it has no default.
    pub continent: Option<&'a str>,
    /// Whether the node is a witness, which needs no settings for DNS, probes, GeoIP data or backups.
    pub witness: bool,
}

const SITE_COMMENT: &str = "# The site of this node, such as its data centre. Give nodes that share an uplink the same site.\n";

const REFERENCES: &str = "\
# Hosts outside this site that accept TCP connections. While the node reaches none of them, its probes are ignored.
# references = [\"198.51.100.1:443\", \"status.example.net:443\"]
";

const DNS_SETTINGS: &str = "\
# Without a quorum, keep removing endpoints that fail probes.
when_stale = \"failover\"
# Maximum identical UDP responses per second to a /24 or /56. Use 0 behind a load balancer that hides client addresses.
rate_limit = 500
";

const PARENTS: &str = "\
# Warn if the parent of a zone has a DS record that does not match the zone's key.
parents = \"system\"
";

const MEMBER_SECTIONS: &str = "
[place]
# GeoIP databases on this machine. To install databases on all nodes at once, use `gslbctl geo rollout` instead.
# databases = [\"GeoLite2-City.mmdb\"]

[backup]
# Scheduled backups. Copy them to another machine.
dir = \"data/backups\"
every = \"1d\"
keep = 7
";

const TIMERS_COMMENT: &str = "\
# Set the same `timers` on all nodes, by the highest RTT between two members: \"region\" up to 25 ms, \"continent\" up to
# 100 ms, \"global\" up to 300 ms. Faster timers replace a failed leader sooner.
";

/// Returns a `node.toml` that starts the node without further edits. The file belongs in the identity directory.
pub fn starter_file(starter: Starter<'_>) -> String {
    let Starter { name, raft, api, listen, timers, upstreams, site, witness, .. } = starter;
    let site = match site {
        Some(site) => format!("site = {}\n", toml::Value::from(site)),
        None => "# site = \"fra\"\n".to_owned(),
    };
    let serving = match upstreams {
        _ if witness => String::new(),
        [] => format!("{REFERENCES}\n[dns]\n{}{MEMBER_SECTIONS}", dns_lines(starter)),
        _ => format!("\n[dns]\n{}{}", dns_lines(starter), observer_sections(upstreams)),
    };
    let continent =
        starter.continent.map(|code| format!("continent = {code:?}\n")).unwrap_or_default();
    let timers = timers.map(|timers| format!("timers = {timers:?}\n")).unwrap_or_default();
    format!(
        "# Settings of node {name}. Paths are relative to this file. See docs/production-checklist.md.\n\
         identity = \".\"\ndata = \"data\"\n{SITE_COMMENT}{site}{continent}{serving}\n[api]\n{}\n[raft]\n{}\
         {TIMERS_COMMENT}{timers}",
        listener_lines(api, listen),
        listener_lines(raft, listen),
    )
}

fn observer_sections(upstreams: &[String]) -> String {
    format!(
        "\n[observe]\n# Nodes to follow, in order of preference: members, or nearby observers.\n\
         from = {upstreams:?}\n\n\
         [place]\n# Download the GeoIP databases from the followed node, so that both give the same answers.\n\
         from = \"feed\"\n"
    )
}

fn dns_lines(Starter { api, dns_port, listen, .. }: Starter<'_>) -> String {
    let own = host_of(api).parse::<IpAddr>().ok();
    // Serve DNS on a single address if a specific listen address was given, or if the node has a loopback address. A
    // loopback address indicates a test setup with several nodes on one machine. Otherwise serve DNS on all addresses.
    let addresses = match listen.or(own) {
        Some(host) if host.is_loopback() || listen.is_some_and(|own| !own.is_unspecified()) => {
            format!("\"{}\"", SocketAddr::new(host, dns_port))
        }
        _ => format!("\"0.0.0.0:{dns_port}\", \"[::]:{dns_port}\""),
    };
    let parents = if own.is_some_and(|own| own.is_loopback()) { "" } else { PARENTS };
    format!(
        "# If a local resolver such as systemd-resolved uses port 53, list single addresses of this machine.\n\
         listen = [{addresses}]\n{DNS_SETTINGS}{parents}"
    )
}

/// Returns the `listen` and `advertise` lines of a listener that other machines reach at `address`.
fn listener_lines(address: &str, listen: Option<IpAddr>) -> String {
    let port = address.rsplit_once(':').map_or("", |(_, port)| port);
    let host = match (listen, host_of(address).parse::<IpAddr>()) {
        (Some(IpAddr::V6(own)), _) => format!("[{own}]"),
        (Some(IpAddr::V4(own)), _) => own.to_string(),
        // Omit `advertise`, because the listen address is also the advertised address. A port change then touches only
        // one line.
        (None, Ok(_)) => return format!("listen = \"{address}\"\n"),
        // Listen on all addresses, because the host name may resolve to an address that this machine does not have, as
        // behind NAT.
        (None, Err(_)) => "0.0.0.0".to_owned(),
    };
    format!("listen = \"{host}:{port}\"\nadvertise = \"{address}\"\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(raft: &str, api: &str, dns_port: u16, listen: Option<&str>) -> String {
        let listen = listen.map(|own| own.parse().unwrap());
        starter_file(Starter {
            name: "n1",
            raft,
            api,
            dns_port,
            listen,
            timers: None,
            upstreams: &[],
            site: None,
            continent: None,
            witness: false,
        })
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
