//! The `gslbctl cluster init` command.

use super::first_nodes::{self, FirstNode};
use crate::context::{Context, FILE_NAME};
use crate::node::add_founders;
use crate::{Result, Session};
use clap::Args;
use gslb_identity::{Authority, ClusterKey};
use std::path::{Path, PathBuf};

/// Create the directory of a new cluster: CA, your certificate and ctl.toml.
#[derive(Debug, Args)]
#[command(after_help = "\
The directory contains ca.key, the private key of the cluster's CA. Keep it safe, \
and never copy it to a node.

Examples:
  gslbctl cluster init --dir prod --name prod --node fra-1=192.0.2.53 \\
    --node iad-1=198.51.100.53
  export GSLBCTL_CONTEXT=$PWD/prod/ctl.toml
  gslbctl status  once the nodes run on their machines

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
    /// A node to create, in a subdirectory with its name; repeatable. The first node founds the cluster and the others
    /// join it; start them in any order. PORT is the API port [8053], `raft` the port for the other nodes [default:
    /// PORT plus one], `dns` the DNS port [53]. `listen` is the machine's local address, if the machine is behind NAT.
    #[arg(long = "node", value_name = "NAME=HOST[:PORT][,raft=PORT][,dns=PORT][,listen=ADDRESS]")]
    nodes: Vec<FirstNode>,
}

impl Init {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let (dir, cluster, admin, nodes) = (&self.dir, &self.name, &self.admin, &self.nodes);
        let nodes = first_nodes::new_nodes(dir, nodes)?;
        init(dir, cluster, admin)?;
        add_founders(dir, &nodes)?;
        let context = dir.join(FILE_NAME);
        // Use an absolute path, so that the printed command works from any directory.
        let context = std::path::absolute(&context).unwrap_or(context);
        let json = serde_json::json!({ "cluster": cluster, "admin": admin, "dir": dir, "context": context,
            "nodes": nodes.iter().map(|node| &node.out).collect::<Vec<_>>() });
        session.output.show(&json, |o| {
        let (dir, context) = (dir.display(), context.display());
        o.line(&format!("cluster {cluster} created in {dir}"));
        o.line("  ca.key      private key of the certificate authority: keep it safe, never copy it to a node");
        o.line("  cluster.key encrypts the cluster's secrets: every node has a copy");
        o.line(&format!("  admin.pem   your certificate, as {admin}"));
        o.line("  ctl.toml    context file of gslbctl");
        for (index, node) in nodes.iter().enumerate() {
            let role = if index == 0 { "founds the cluster" } else { "joins once it runs" };
            let (out, name) = (node.out.display(), &node.name);
            o.line(&format!("  {name}/  copy {out} to its machine; {name} {role}"));
            let (dns, api, raft) = (node.dns_port, &node.api, &node.raft);
            o.line(&format!(
                "    DNS port {dns}; API {api}; for the other nodes {raft}"
            ));
        }
        if !nodes.is_empty() {
            o.line("next, check each node.toml, and on each machine run:");
            o.line("  gslb-node check --config node.toml && gslb-node --config node.toml");
            o.line("then here:");
            o.line(&format!("  export GSLBCTL_CONTEXT={context}"));
            o.line("  gslbctl status");
            return;
        }
        o.line("next, add the first node (with its own addresses):");
        o.line(&format!("  export GSLBCTL_CONTEXT={context}"));
        o.line("  gslbctl node add n1 --raft 10.0.0.1:8054 --api 10.0.0.1:8053 --out n1");
    })
    }
}

/// Creates the directory of a new cluster, with the CA, the cluster key, the admin's certificate and a context file.
pub fn init(dir: &Path, cluster: &str, admin: &str) -> Result<()> {
    let authority = Authority::create(cluster)?;
    let identity = authority.issue_admin(admin)?;
    authority.save(dir)?;
    ClusterKey::create()?.save(dir)?;
    identity.save(dir)?;
    Context::create(dir).map(|_| ())
}
