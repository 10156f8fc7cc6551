//! The initial nodes of a cluster, which `cluster init` creates in one step.

use crate::node::{NewNode, NodeKind};
use crate::{CtlError, Result};
use gslb_identity::{API_PORT, DNS_PORT, RAFT_PORT, is_dialable};
use gslb_model::limits::SITE_LEN_MAX;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::path::Path;
use std::str::FromStr;

/// Maximum number of initial nodes. More voters slow down every change; further nodes are added later.
const FOUNDERS_MAX: usize = 7;

const FORM: &str = "expected NAME=HOST[:PORT][,raft=PORT][,dns=PORT][,listen=ADDRESS][,site=SITE][,continent=CODE], \
                    such as fra-1=192.0.2.53 or fra-1=192.0.2.53:9053,raft=9054,dns=5353";

/// An initial node as given with `--node`. See [`FORM`] for the syntax.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FirstNode {
    name: String,
    /// Host name or IP address. An IPv6 address is in brackets.
    host: String,
    api: u16,
    raft: u16,
    dns: u16,
    listen: Option<IpAddr>,
    site: Option<String>,
    continent: Option<geo::Continent>,
}

impl FromStr for FirstNode {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, rest) = text.split_once('=').ok_or(FORM)?;
        let mut parts = rest.split(',').map(str::trim);
        let (host, api) = host_and_port(parts.next().unwrap_or_default())?;
        let (mut api, mut raft, mut dns, mut listen) = (api, None, DNS_PORT, None);
        let (mut site, mut continent) = (None, None);
        for part in parts {
            match part.split_once('=').map(|(key, value)| (key.trim(), value.trim())) {
                Some(("api", value)) => api = Some(port(value)?),
                Some(("raft", value)) => raft = Some(port(value)?),
                Some(("dns", value)) => dns = port(value)?,
                Some(("site", value)) => site = Some(site_name(value)?),
                Some(("continent", value)) => {
                    continent =
                        Some(value.parse().map_err(|error| format!("continent={value}: {error}"))?)
                }
                Some(("listen", value)) => {
                    let invalid = |_| format!("listen={value}: expected an address of the machine");
                    listen = Some(value.parse().map_err(invalid)?);
                }
                _ => return Err(format!("{part:?}: {FORM}")),
            }
        }
        // The Raft port defaults to the API port plus one, as with 8053 and 8054.
        let next = || match api {
            Some(api) => api.checked_add(1).ok_or("set the Raft port, such as raft=9054"),
            None => Ok(RAFT_PORT),
        };
        let raft = raft.map_or_else(next, Ok)?;
        let name = name.trim().to_owned();
        if name.is_empty() || !is_dialable(&format!("{host}:{raft}")) {
            return Err(FORM.to_owned());
        }
        Ok(Self { name, host, api: api.unwrap_or(API_PORT), raft, dns, listen, site, continent })
    }
}

/// Splits `HOST[:PORT]` into the host and the optional port. An IPv6 address is returned in brackets.
fn host_and_port(text: &str) -> Result<(String, Option<u16>), String> {
    if let Ok(address) = text.parse::<Ipv6Addr>() {
        return Ok((format!("[{address}]"), None));
    }
    match text.rsplit_once(':') {
        Some((host, given)) if !given.ends_with(']') => Ok((host.to_owned(), Some(port(given)?))),
        _ => Ok((text.to_owned(), None)),
    }
}

fn port(text: &str) -> Result<u16, String> {
    let port = text.parse().ok().filter(|port| *port != 0);
    port.ok_or_else(|| format!("{text:?} is not a port (1 to 65535)"))
}

fn site_name(text: &str) -> Result<String, String> {
    if (1..=SITE_LEN_MAX).contains(&text.len()) && !text.contains(char::is_control) {
        return Ok(text.to_owned());
    }
    Err(format!(
        "site={text:?}: expected a name of 1 to {SITE_LEN_MAX} bytes, without control characters"
    ))
}

impl FirstNode {
    fn ports(&self) -> [(u16, &'static str); 3] {
        [(self.dns, "DNS"), (self.api, "the API"), (self.raft, "Raft")]
    }
}

/// Checks the `--node` arguments for duplicate names and ports, and returns the nodes to create. Each node gets a
/// subdirectory of `dir` with its name.
pub(super) fn new_nodes(dir: &Path, specs: &[FirstNode]) -> Result<Vec<NewNode>> {
    let usage = |message: String| Err(CtlError::Usage(message));
    if specs.len() > FOUNDERS_MAX {
        return usage(format!(
            "a new cluster can have at most {FOUNDERS_MAX} nodes; add more later"
        ));
    }
    let mut names = BTreeMap::new();
    let mut taken = BTreeMap::new();
    for node in specs {
        let name = &node.name;
        if names.insert(name, ()).is_some() {
            return usage(format!("two nodes are named {name}: each needs its own name"));
        }
        for (port, purpose) in node.ports() {
            let Some((other, other_purpose)) = taken.insert((&node.host, port), (name, purpose))
            else {
                continue;
            };
            let host = &node.host;
            return usage(format!(
                "port {port} on {host} is used twice, by {other} for {other_purpose} and by {name} for {purpose}: \
                 nodes on one host need different ports, such as --node \
                 {name}={host}:9053,raft=9054,dns=5353"
            ));
        }
    }
    let new = |node: &FirstNode| NewNode {
        name: node.name.clone(),
        raft: format!("{}:{}", node.host, node.raft),
        api: format!("{}:{}", node.host, node.api),
        dns_port: node.dns,
        listen: node.listen,
        kind: NodeKind::Member,
        site: node.site.clone(),
        continent: node.continent,
        out: dir.join(&node.name),
    };
    Ok(specs.iter().map(new).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster;
    use crate::context::{Context, FILE_NAME};
    use crate::node::add_founders;
    use gslb_identity::{ClusterKey, Identity};

    fn parse_all(all: &[&str]) -> Vec<FirstNode> {
        all.iter().map(|text| text.parse().unwrap_or_else(|e| panic!("{text}: {e}"))).collect()
    }

    #[test]
    fn first_node_founds_and_all_get_id_and_key() {
        let dir = tempfile::tempdir().unwrap();
        cluster::init(dir.path(), "prod", "ann").unwrap();
        let all = parse_all(&["a=192.0.2.1", "b=b.example.net", "c=2001:db8::1"]);
        let all = new_nodes(dir.path(), &all).unwrap();
        add_founders(dir.path(), &all, None).unwrap();
        let read = |name| Identity::load(&dir.path().join(name)).unwrap();
        let known = ["192.0.2.1:8054", "b.example.net:8054", "[2001:db8::1]:8054"];
        let raft = |all: Vec<gslb_state::KnownNode>| -> Vec<String> {
            all.into_iter().map(|node| node.raft).collect()
        };
        assert_eq!(raft(read("a").founders), known);
        assert!(read("b").founders.is_empty());
        assert_eq!(raft(read("b").members), known, "b can notify the members of an address change");
        for (name, id) in [("a", 1), ("b", 2), ("c", 3)] {
            assert_eq!((read(name).node_id, read(name).founder), (id, id == 1), "{name}");
            let key = ClusterKey::load(&dir.path().join(name)).unwrap();
            assert_eq!(key, ClusterKey::load(dir.path()).unwrap());
            assert!(key.is_some());
        }
        let context = Context::load(&dir.path().join(FILE_NAME)).unwrap();
        assert_eq!(context.servers().len(), 3);
    }

    #[test]
    fn given_ports_are_written_to_node_files() {
        let dir = tempfile::tempdir().unwrap();
        cluster::init(dir.path(), "lab", "ann").unwrap();
        for (text, api, raft, dns) in [
            ("a=127.0.0.1:8101,dns=5301", "127.0.0.1:8101", "127.0.0.1:8102", 5301),
            (
                "b=127.0.0.1, api=8111, raft=9111, dns=5302",
                "127.0.0.1:8111",
                "127.0.0.1:9111",
                5302,
            ),
            ("c=[2001:db8::1]:9053", "[2001:db8::1]:9053", "[2001:db8::1]:9054", 53),
            ("d=d.example.net,raft=7000", "d.example.net:8053", "d.example.net:7000", 53),
        ] {
            let all = new_nodes(dir.path(), &parse_all(&[text])).unwrap();
            let [node] = &all[..] else { panic!("{all:?}") };
            assert_eq!((&*node.api, &*node.raft, node.dns_port), (api, raft, dns), "{text}");
        }
        let [cloud] = &parse_all(&["c=192.0.2.1,listen=10.0.0.5"])[..] else { panic!() };
        assert_eq!(cloud.listen, Some([10, 0, 0, 5].into()));
        let all = parse_all(&["a=127.0.0.1:8101,dns=5301", "b=127.0.0.1:8111,dns=5302"]);
        add_founders(dir.path(), &new_nodes(dir.path(), &all).unwrap(), None).unwrap();
        let text = std::fs::read_to_string(dir.path().join("b/node.toml")).unwrap();
        for listen in ["[\"127.0.0.1:5302\"]", "\"127.0.0.1:8111\"", "\"127.0.0.1:8112\""] {
            assert!(text.contains(&format!("listen = {listen}")), "{listen}: {text}");
        }
    }

    #[test]
    fn site_is_written_as_text_up_to_the_limit() {
        let dir = tempfile::tempdir().unwrap();
        cluster::init(dir.path(), "lab", "ann").unwrap();
        let site = format!("{:x<SITE_LEN_MAX$}", "a\"\\'");
        let all = new_nodes(dir.path(), &parse_all(&[&format!("a=h,site={site}")])).unwrap();
        add_founders(dir.path(), &all, None).unwrap();
        let text = std::fs::read_to_string(dir.path().join("a/node.toml")).unwrap();
        assert_eq!(text.parse::<toml::Table>().unwrap()["site"].as_str(), Some(site.as_str()));
        assert!(format!("a=h,site={site}x").parse::<FirstNode>().is_err());
    }

    #[test]
    fn invalid_initial_nodes_write_nothing() {
        let dir = tempfile::tempdir().unwrap();
        for bad in [
            "a",
            "a=",
            "=h",
            "a=h:",
            "a=h:0",
            "a=h:99999",
            "a=h,x=1",
            "a=h,site=",
            "a=h,continent=Europe",
            "a=h,site=x\ny",
            "a=h,listen=h",
            "a=https://h",
            "a=h:65535",
        ] {
            assert!(bad.parse::<FirstNode>().is_err(), "{bad}");
        }
        let eight = ["a=1", "b=2", "c=3", "d=4", "e=5", "f=6", "g=7", "h=8"];
        for (bad, reason) in [
            (&["a=h", "a=i"][..], "two nodes are named a"),
            (&["a=h", "b=h"], "port 53 on h is used twice, by a for DNS and by b for DNS"),
            (&["a=h:9053", "b=h:9054,dns=54"], "port 9054 on h is used twice, by a for Raft"),
            (&["a=h:53"], "port 53 on h is used twice, by a for DNS and by a for the API"),
            (&eight, "at most 7 nodes"),
        ] {
            let error = new_nodes(dir.path(), &parse_all(bad)).unwrap_err();
            assert_eq!(error.exit_code(), 2, "{bad:?}");
            assert!(error.to_string().contains(reason), "{error}");
        }
        cluster::init(dir.path(), "prod", "ann").unwrap();
        let all = new_nodes(dir.path(), &parse_all(&["a=h", "B_=i"])).unwrap();
        assert!(add_founders(dir.path(), &all, None).is_err());
        assert!(!dir.path().join("a/identity.toml").exists());
    }
}
