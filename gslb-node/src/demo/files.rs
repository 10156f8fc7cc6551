//! Writes the demo's configuration files, as an operator would.

use std::fmt::Write as _;
use std::fs;
use std::net::{IpAddr, Ipv4Addr};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

use super::endpoints::{REGIONS, Region};
use super::ports::Ports;

pub(super) const ZONE: &str = "gslb.example";

pub(super) const NODES: [&str; 3] = ["n1", "n2", "n3"];

/// One sample client per region: the region ID, a /24 network, and its country in the built-in GeoIP table.
pub(super) const CLIENTS: [(&str, Ipv4Addr, &str); 3] = [
    ("eu", Ipv4Addr::new(194, 25, 0, 0), "Germany"),
    ("na", Ipv4Addr::new(12, 0, 0, 0), "United States"),
    ("as", Ipv4Addr::new(133, 11, 0, 0), "Japan"),
];

pub(super) fn clients() -> Vec<(&'static Region, Ipv4Addr)> {
    CLIENTS.iter().filter_map(|(id, net, _)| Some((Region::find(id)?, *net))).collect()
}

/// Writes `traffic.toml` and the zone file that it refers to.
pub(super) fn write_traffic(dir: &Path, ports: &Ports) -> Result<(), String> {
    write(&dir.join("gslb.example.zone"), &zone())?;
    write(&dir.join("traffic.toml"), &traffic(ports.endpoints()))
}

/// Writes the `node.toml` of node `n` (counted from 1), replacing the file that `node add` created.
pub(super) fn write_node(dir: &Path, name: &str, n: usize, ports: &Ports) -> Result<(), String> {
    let (api, raft, plain) = (ports.api(n), ports.raft(n), ports.plain(n));
    let dns = Vec::from_iter(ports.dns_listeners(n).iter().map(ToString::to_string));
    let text = format!(
        "name = \"{name}\"\nidentity = \".\"\ndata = \"data\"\n\n\
         [dns]\nlisten = {dns:?}\nworkers = 1\n\n\
         [api]\nlisten = \"{api}\"\nplain = \"{plain}\"\n\n\
         [raft]\nlisten = \"{raft}\"\n"
    );
    write(&dir.join("node.toml"), &text)
}

/// Creates two short commands in `dir`: a `gslb-node` symlink, and a `gslbctl` script that runs `gslb-node ctl
/// --context DIR/ctl.toml`.
pub(super) fn write_commands(dir: &Path, executable: &Path) -> Result<(), String> {
    let node = dir.join("gslb-node");
    symlink(executable, &node).map_err(|error| format!("{}: {error}", node.display()))?;
    let context = quoted(&dir.join("ctl.toml"));
    let text = format!("#!/bin/sh\nexec {} ctl --context {context} \"$@\"\n", quoted(executable));
    let path = dir.join("gslbctl");
    write(&path, &text)?;
    let mode = fs::Permissions::from_mode(0o755);
    fs::set_permissions(&path, mode).map_err(|error| format!("{}: {error}", path.display()))
}

/// Quotes a path for the shell, if necessary.
pub(super) fn quoted(path: &Path) -> String {
    let path = path.display().to_string();
    let plain = |c: char| c.is_ascii_alphanumeric() || "/._-+".contains(c);
    if path.chars().all(plain) { path } else { format!("'{}'", path.replace('\'', r"'\''")) }
}

fn write(path: &Path, text: &str) -> Result<(), String> {
    fs::write(path, text).map_err(|error| format!("{}: {error}", path.display()))
}

fn zone() -> String {
    let mut text = "\
$TTL 300
@       SOA   ns1 hostmaster 1 3600 600 604800 60
"
    .to_owned();
    for number in 1..=NODES.len() {
        let _ = writeln!(text, "@       NS    ns{number}");
    }
    for number in 1..=NODES.len() {
        let _ = writeln!(text, "ns{number}     A     127.0.0.1");
    }
    text.push_str(
        "\
info    TXT   \"a static record\"
docs    CNAME info
child   NS    ns.child
ns.child A    192.0.2.53
",
    );
    text
}

fn traffic(port: u16) -> String {
    let mut text = format!("[[zones]]\nname = \"{ZONE}\"\nfile = \"gslb.example.zone\"\n\n");
    for region in &REGIONS {
        let (lat, lon) = region.location;
        let _ = writeln!(
            text,
            "[[regions]]\nid = \"{}\"\nlocation = {{ lat = {lat}, lon = {lon} }}\nweight = 100\n\
             capacity = 40\n",
            region.id
        );
    }
    let _ = write!(
        text,
        "\
# Short times, so that a failover can be watched; 10 s, 1 s and 3 are the defaults.
[[monitors]]
id = \"web\"
kind = \"http\"
port = {port}
path = \"/\"
host = \"www.{ZONE}\"
interval = \"1s\"
recheck = \"200ms\"
timeout = \"500ms\"
fall = 2
rise = 2
cooldown = \"1s\"
hold = \"1s\"

[[pools]]
id = \"web\"
monitor = \"web\"
endpoints = [
"
    );
    for region in &REGIONS {
        for (address, number) in region.addresses().into_iter().zip(1..) {
            let _ = writeln!(
                text,
                "  {{ id = \"{0}-{number}\", region = \"{0}\", address = \"{address}\" }},",
                region.id
            );
        }
    }
    text.push_str("]\n\n");
    text.push_str(POLICIES);
    for (name, policy, ttl) in [
        (format!("www.{ZONE}"), "by-continent", 5),
        (ZONE.to_owned(), "nearest", 5),
        (format!("split.{ZONE}"), "split", 5),
        (format!("main.{ZONE}"), "main", 5),
        (format!("*.apps.{ZONE}"), "nearest", 5),
    ] {
        let _ = write!(
            text,
            "\n[[names]]\nname = \"{name}\"\npool = \"web\"\npolicy = \"{policy}\"\nttl = {ttl}\n"
        );
    }
    text
}

const POLICIES: &str = "\
# The region of the client's continent; if it is down, or there is none, the nearest one.
[[policies]]
id = \"by-continent\"
[[policies.filters]]
kind = \"geo\"
rules = [
  { continent = \"EU\", regions = [\"eu\"] },
  { continent = \"NA\", regions = [\"na\"] },
  { continent = \"AS\", regions = [\"as\"] },
]
[[policies.filters]]
kind = \"proximity\"

[[policies]]
id = \"nearest\"
filters = [{ kind = \"proximity\" }]

# By weight alone: gslbctl set-weight moves its shares.
[[policies]]
id = \"split\"
max_answers = 1
filters = [{ kind = \"weighted\" }]

[[policies]]
id = \"main\"
filters = [{ kind = \"failover\", order = [\"eu\", \"na\", \"as\"] }]
";

/// Returns the address of a region's first endpoint.
pub(super) fn first_address(id: &str) -> IpAddr {
    let region = Region::find(id).map(Region::addresses);
    region.map_or(IpAddr::V4(Ipv4Addr::LOCALHOST), |[first, _]| first)
}

#[cfg(test)]
mod tests {
    use super::*;
    use geo::{Continent, PlaceTable};
    use gslb_model::document;

    #[test]
    fn demo_traffic_file_is_valid() {
        let sources = |file: &str| {
            if file == "gslb.example.zone" {
                Ok(zone().into_bytes())
            } else {
                Err("unknown".to_owned())
            }
        };
        let config = document::read(&traffic(8080), Some("traffic.toml"), &sources);
        let config = config.unwrap_or_else(|errors| panic!("{errors}"));
        assert_eq!(config.endpoints().count(), 6);
        assert_eq!(config.names.len(), 5);
    }

    #[test]
    fn paths_are_quoted_when_needed() {
        assert_eq!(quoted(Path::new("/tmp/gslb-demo/a_1.b")), "/tmp/gslb-demo/a_1.b");
        assert_eq!(quoted(Path::new("/my tmp/it's")), r"'/my tmp/it'\''s'");
    }

    #[test]
    fn sample_clients_geolocate_to_their_regions() {
        let table = PlaceTable::builtin();
        let expected = [Continent::Europe, Continent::NorthAmerica, Continent::Asia];
        for ((id, net, _), continent) in CLIENTS.iter().zip(expected) {
            let (location, _) = table.place_of(IpAddr::V4(*net));
            assert_eq!(location.continent, Some(continent), "{id} {net}");
        }
    }
}
