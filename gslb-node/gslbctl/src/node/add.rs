//! The `gslbctl node add` command.

use super::new_node::{NewNode, NodeKind, add, add_founder};
use crate::change::Preview;
use crate::context::{Context, FILE_NAME};
use crate::print::Output;
use crate::values::host_port;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::ChangeRequest;
use gslb_identity::DNS_PORT;
use std::net::IpAddr;
use std::path::PathBuf;

/// Add a node, and create its directory with a key, a certificate and node.toml.
#[derive(Debug, Args)]
#[command(after_help = "\
The first node creates the cluster. Every later node joins automatically when you start it. It joins as a learner, \
and becomes a voter when it has caught up. From the fourth voter on, a node must first stay caught up for 10 s.

The command needs the running cluster and its ca.key. If you do not have ca.key, use `node invite`.

An observer does not take part in Raft. It follows a member or another observer, and gives the same answers. It \
downloads its GeoIP databases from the node that it follows. A cluster can have hundreds of observers.

A witness only votes. It answers no queries and runs no probes, so a small machine is enough. With the same number of \
voters at two sites and a witness at a third location, the quorum survives the loss of either site.

Examples:
  gslbctl node add fra-1 --raft 10.0.0.1:8054 --api 10.0.0.1:8053 --out fra-1
  gslbctl node add edge-7 --observer --feed 10.7.0.1:8054 --api 10.7.0.1:8053 \\
    --out edge-7
  gslbctl node add lon-w --witness --raft 10.9.0.1:8054 --api 10.9.0.1:8053 \\
    --out lon-w")]
pub struct Add {
    /// The node's name: lower-case letters, digits and hyphens.
    name: String,
    /// The address that other nodes connect to. For an observer, the address at which other observers can follow it.
    #[arg(long, visible_alias = "feed", value_name = "HOST:PORT", value_parser = host_port)]
    raft: String,
    /// The address of the node's API, which gslbctl connects to.
    #[arg(long, value_name = "HOST:PORT", value_parser = host_port)]
    api: String,
    /// The machine's local address, if it is behind NAT, as in many clouds.
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<IpAddr>,
    /// The node's continent: AF, AN, AS, EU, NA, OC or SA.
    #[arg(long, value_name = "CODE", conflicts_with_all = ["observer", "witness"])]
    continent: Option<geo::Continent>,
    /// Add an observer, which answers queries but does not take part in Raft.
    #[arg(long)]
    observer: bool,
    /// Add a witness, which votes but answers no queries.
    #[arg(long, conflicts_with = "observer")]
    witness: bool,
    /// Create this directory for the node.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// The cluster directory, which contains ca.key [default: the directory of the context file].
    #[arg(long)]
    dir: Option<PathBuf>,
    #[command(flatten)]
    preview: Preview,
}

impl Add {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, raft, api, listen, continent, observer, witness, out, dir, preview } =
            self;
        let kind = match (observer, witness) {
            (true, _) => NodeKind::Observer,
            (_, true) => NodeKind::Witness,
            _ => NodeKind::Member,
        };
        let new = NewNode {
            name,
            raft,
            api,
            dns_port: DNS_PORT,
            listen,
            kind,
            site: None,
            continent,
            out,
        };
        // Without --dir, contact the servers of the given context, which may select one side of a partition.
        let context = session.context.as_deref().filter(|_| dir.is_none());
        let dir = session.cluster_dir(dir)?;
        if preview.plan {
            let in_dir = session.in_dir(&dir);
            let session = if context.is_some() { session } else { &in_dir };
            return session.plan(&ChangeRequest::Node(new.to_request())).await;
        }
        let is_founder = Context::load(&dir.join(FILE_NAME))?.servers().is_empty();
        if is_founder && kind != NodeKind::Member {
            let kind = if observer { "an observer" } else { "a witness" };
            let message = format!("the first node cannot be {kind}: it founds the cluster");
            return Err(CtlError::Usage(message));
        }
        let id =
            if is_founder { add_founder(&dir, &new)? } else { add(&dir, context, &new).await? };
        let json = serde_json::json!({ "id": id, "name": new.name, "founder": is_founder, "out": new.out });
        session.output.show(&json, |o| print_added(&new, is_founder, o))
    }
}

/// Prints the steps that start the new node.
fn print_added(new: &NewNode, is_founder: bool, o: Output) {
    let name = &new.name;
    let is_observer = new.kind == NodeKind::Observer;
    let message = if is_founder {
        "founds the cluster"
    } else if is_observer {
        "will follow the cluster once you start it"
    } else {
        "will join once you start it"
    };
    o.line(&format!("node {name} {message}"));

    let out = new.out.display();
    o.line("next:");
    o.line(&format!(
        "  1. copy the directory {out} to its machine; it contains the node's private key"
    ));
    let settings = match new.kind {
        NodeKind::Member => "site, continent, DNS addresses",
        NodeKind::Witness => "site",
        NodeKind::Observer => "site, DNS addresses",
    };
    o.line(&format!("  2. check {out}/node.toml: {settings}"));
    o.line(&format!("  3. gslb-node check --config {out}/node.toml"));
    o.line(&format!("  4. gslb-node --config {out}/node.toml"));

    let outlook = if is_founder {
        "Add more nodes once it runs; with three, the cluster survives the loss of one."
    } else if is_observer {
        "`gslbctl status` then shows it as an observer."
    } else {
        "`gslbctl status` shows it as a voter when it has caught up."
    };
    o.line(outlook);
}
