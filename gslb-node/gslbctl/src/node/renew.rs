//! The `gslbctl node renew` command.

use crate::cluster::load_authority;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::{MemberKind, NodesReply};
use gslb_identity::hosts_of;
use std::path::PathBuf;

/// Create a new certificate for a node.
#[derive(Debug, Args)]
#[command(after_help = "\
The command needs ca.key. Copy node.key, node.pem and ca.pem, in this order, into the node's identity directory. The \
node loads the files within seconds, or immediately on SIGHUP. It does not restart or drop connections.

Until the new files match each other, the node keeps using the old files, and `gslbctl status` shows the reason.

Examples:
  gslbctl node renew fra-1 --out fra-1-new")]
pub struct Renew {
    /// The node's name or number.
    node: String,
    /// Write the new files to this directory.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// The cluster directory, which contains ca.key [default: the directory of the context file].
    #[arg(long)]
    dir: Option<PathBuf>,
}

impl Renew {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { node, out, dir } = self;
        let (client, dir) = (session.client()?, session.cluster_dir(dir)?);
        let authority =
            load_authority(&dir, "A node that joined with a token renews its certificate itself.")?;
        let reply: NodesReply = client.get("/v1/nodes", &()).await?;
        let found = reply.nodes.iter().find(|n| n.name == node || n.id.to_string() == node);
        let Some(line) = found else {
            let message = format!("there is no node {node}: see gslbctl node list");
            return Err(CtlError::File(message));
        };
        let hosts = hosts_of(&line.api, &line.raft);
        let files = if line.member == MemberKind::Observer {
            authority.issue_observer(line.id, &line.name, &hosts)?
        } else {
            authority.issue_node(line.id, &line.name, false, &hosts)?
        };
        files.replace(&out)?;
        let json = serde_json::json!({ "id": line.id, "name": line.name, "out": out });
        session.output.show(&json, |o| {
            let (name, out) = (&line.name, out.display());
            o.line(&format!("new certificate for node {name} in {out}"));
            o.line(
                "Copy node.key, node.pem and ca.pem, in this order, into its identity directory. It loads",
            );
            o.line("them within seconds; if it does not, gslbctl status shows why.");
        })
    }
}
