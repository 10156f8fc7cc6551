//! The `gslbctl cluster init` command.

use super::first_nodes::{self, FirstNode};
use crate::context::{Context, FILE_NAME};
use crate::node::{NewNode, add_founders};
use crate::print::{Output, Tone};
use crate::{Result, Session};
use clap::Args;
use gslb_api::{CriticalSite, TimerProfile};
use gslb_identity::{Authority, ClusterKey};
use std::path::{Path, PathBuf};

/// Create a cluster: its CA, your admin certificate and the files of its first nodes.
#[derive(Debug, Args)]
#[command(after_help = "\
The directory contains ca.key, the private key of the cluster's CA. Keep it safe, and never copy it \
to a node. Copy only each node's own subdirectory to its machine. The first node founds the cluster \
and the other nodes join it. You can start them in any order.

The parts of --node:
  HOST            the address at which other nodes and gslbctl reach the node
  PORT            the API port [default: 8053]
  raft=PORT       the port for other nodes [default: the API port plus one]
  dns=PORT        the DNS port [default: 53]
  listen=ADDRESS  the only local address to listen on; needed behind NAT, or if
                  a local resolver such as systemd-resolved uses port 53
  site=SITE       the node's site, such as its data centre; the command reports
                  a site whose loss would lose the quorum
  continent=CODE  AF, AN, AS, EU, NA, OC or SA; the node's probes then stand for
                  the clients of that continent

Examples:
  gslbctl cluster init --dir prod --name prod --node fra-1=192.0.2.53,site=fra \\
    --node iad-1=198.51.100.53,site=iad --node sin-1=203.0.113.53,site=sin

A cloud machine behind NAT, with a public and a local address:
  gslbctl cluster init --dir prod --name prod \\
    --node fra-1=192.0.2.53,listen=10.0.0.5

Three nodes on one machine, on different ports:
  gslbctl cluster init --dir lab --name lab --node a=127.0.0.1:8101,dns=5301 \\
    --node b=127.0.0.1:8111,dns=5302 --node c=127.0.0.1:8121,dns=5303")]
pub struct Init {
    /// The directory to create.
    #[arg(long)]
    dir: PathBuf,
    /// The cluster's name: lower-case letters, digits and hyphens.
    #[arg(long)]
    name: String,
    /// The first admin's name, as shown in the audit trail.
    #[arg(long, default_value = "admin")]
    admin: String,
    /// A node to create, in a subdirectory with its name; repeatable, up to 7 times.
    #[arg(long = "node", value_name = "NAME=HOST[:PORT][,KEY=VALUE...]")]
    nodes: Vec<FirstNode>,
    /// The Raft timers, by the highest RTT between two nodes: region (25 ms), continent (100 ms) or global (300 ms).
    /// Faster timers replace a failed leader sooner [default: global; region if all nodes have loopback addresses].
    #[arg(long, value_name = "PROFILE", requires = "nodes", value_parser = timer_profile)]
    timers: Option<TimerProfile>,
}

fn timer_profile(text: &str) -> Result<TimerProfile, &'static str> {
    match TimerProfile::from(text.to_lowercase().as_str()) {
        TimerProfile::Other(_) => Err("expected region, continent, global or patient"),
        profile => Ok(profile),
    }
}

impl Init {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let nodes = self.create()?;
        let context = self.dir.join(FILE_NAME);
        // Use an absolute path, so that the printed command works from any directory.
        let context = std::path::absolute(&context).unwrap_or(context);
        let directories: Vec<&PathBuf> = nodes.iter().map(|node| &node.out).collect();
        let critical =
            CriticalSite::find(nodes.iter().map(|node| node.site.as_deref().unwrap_or_default()));
        let json = serde_json::json!({
            "cluster": self.name, "admin": self.admin, "dir": self.dir, "context": context, "nodes": directories,
            "critical_sites": critical,
        });
        session.output.show(&json, |o| {
            self.print(&nodes, &context, o);
            if let Some(note) = CriticalSite::note(&critical) {
                o.paragraph(Tone::Warn, &format!("Note: {note}"));
            }
        })
    }

    /// Writes the files of the cluster and of its first nodes, and returns these nodes.
    fn create(&self) -> Result<Vec<NewNode>> {
        let nodes = first_nodes::new_nodes(&self.dir, &self.nodes)?;
        let authority = Authority::create(&self.name)?;
        // Check the nodes before writing the CA, which would make the corrected command fail.
        nodes.iter().try_for_each(|node| node.check_issuable(&authority))?;
        save_cluster(&self.dir, &authority, &self.admin)?;
        add_founders(&self.dir, &nodes, self.timers.clone())?;
        Ok(nodes)
    }

    fn print(&self, nodes: &[NewNode], context: &Path, o: Output) {
        o.line(&format!("cluster {} created in {}", self.name, self.dir.display()));
        o.line("  ca.key       private key of the CA: keep it safe, and never copy it to a node");
        o.line("  cluster.key  encrypts the cluster's secrets; every node has a copy");
        o.line(&format!("  admin.pem    your certificate, as {}", self.admin));
        o.line("  ctl.toml     context file of gslbctl");
        for NewNode { name, dns_port, api, raft, .. } in nodes {
            let directory = format!("{name}/");
            o.line(&format!("  {directory:<12} node: DNS port {dns_port}, API {api}, Raft {raft}"));
        }
        let export = format!("export GSLBCTL_CONTEXT={}", context.display());
        if nodes.is_empty() {
            o.line("next, add the first node (with its own addresses):");
            o.line(&format!("  {export}"));
            return o
                .line("  gslbctl node add n1 --raft 10.0.0.1:8054 --api 10.0.0.1:8053 --out n1");
        }
        o.line("next:");
        o.line("  1. copy each node's directory to its machine");
        o.line("  2. check each node.toml: site, continent, DNS addresses");
        o.line("  3. in each directory: gslb-node check --config node.toml && gslb-node --config node.toml");
        o.line(&format!("  4. here: {export}"));
        o.line("  5. gslbctl status");
    }
}

/// Creates the directory of a new cluster, with the CA, the cluster key, the admin's certificate and a context file.
pub fn init(dir: &Path, cluster: &str, admin: &str) -> Result<()> {
    save_cluster(dir, &Authority::create(cluster)?, admin)
}

fn save_cluster(dir: &Path, authority: &Authority, admin: &str) -> Result<()> {
    let identity = authority.issue_admin(admin)?;
    authority.save(dir)?;
    ClusterKey::create()?.save(dir)?;
    identity.save(dir)?;
    Context::create(dir).map(|_| ())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn create(dir: &Path, nodes: &[&str], timers: Option<&str>) -> Result<Vec<NewNode>> {
        let init = Init {
            dir: dir.to_owned(),
            name: "prod".to_owned(),
            admin: "ann".to_owned(),
            nodes: nodes.iter().map(|node| node.parse().unwrap()).collect(),
            timers: timers.map(|timers| timer_profile(timers).unwrap()),
        };
        init.create()
    }

    #[test]
    fn default_timers_fit_any_distance() {
        for (nodes, given, expected) in [
            (["a=192.0.2.1", "b=b.example.net"], None, Some("\"global\"")),
            (["a=127.0.0.1", "b=192.0.2.2"], None, Some("\"global\"")),
            (["a=192.0.2.1", "b=192.0.2.2"], Some("Continent"), Some("\"continent\"")),
            (["a=127.0.0.1", "b=::1"], None, None),
        ] {
            let dir = tempfile::tempdir().unwrap();
            for node in create(dir.path(), &nodes, given).unwrap() {
                let text = std::fs::read_to_string(node.out.join("node.toml")).unwrap();
                let timers = text.lines().find_map(|line| line.strip_prefix("timers = "));
                assert_eq!(timers, expected, "{nodes:?}");
            }
        }
        assert!(timer_profile("fast").is_err());
    }

    #[test]
    fn command_can_be_repeated_after_an_invalid_node_name() {
        let dir = tempfile::tempdir().unwrap();
        let error = create(dir.path(), &["Fra_1=192.0.2.1"], None).unwrap_err().to_string();
        assert!(error.contains("lower-case letters"), "{error}");
        assert_eq!(create(dir.path(), &["fra-1=192.0.2.1"], None).unwrap().len(), 1);
    }
}
