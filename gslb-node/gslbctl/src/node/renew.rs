//! The `gslbctl node renew` command.

use crate::cluster::load_authority;
use crate::input::read_text;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::operations::ListNodes;
use gslb_api::{MemberKind, NodesReply};
use gslb_identity::{Authority, NodeFiles, NodeName, hosts_of};
use std::path::{Path, PathBuf};

/// Create a new certificate for a node.
#[derive(Debug, Args)]
#[command(after_help = "\
The command needs ca.key. Copy node.key, node.pem and ca.pem, in this order, into the node's identity directory. The \
node loads the files within seconds, or immediately on SIGHUP. It does not restart or drop connections.

Until the new files match each other, the node keeps using the old files, and `gslbctl status` shows the reason.

The new certificate lasts as long as the CA. If no node can be reached, for example because all certificates have \
expired, the command takes the node's number and addresses from NODE/node.pem in the cluster directory, or from --from.

Examples:
  gslbctl node renew fra-1 --out fra-1-new
  gslbctl node renew fra-1 --dir prod --from old-node.pem --out fra-1-new")]
pub struct Renew {
    /// The node's name or number.
    node: String,
    /// Write the new files to this directory.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// The cluster directory, which contains ca.key [default: the directory of the context file].
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Work offline, with a copy of the node's current node.pem.
    #[arg(long, value_name = "FILE")]
    from: Option<PathBuf>,
}

impl Renew {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { node, out, dir, from } = self;
        let dir = session.cluster_dir(dir)?;
        let authority =
            load_authority(&dir, "A node that joined with a token renews its certificate itself.")?;
        let kept = dir.join(&node).join("node.pem");
        let mut is_offline = from.is_some();
        let (NodeName { id, name, hosts }, files) = match from {
            Some(file) => from_certificate(&authority, &node, &file)?,
            None => match from_cluster(&authority, &node, session).await {
                Err(CtlError::Unreachable(_)) if kept.exists() => {
                    session
                        .output
                        .progress(&format!("no node can be reached: using {}", kept.display()));
                    is_offline = true;
                    from_certificate(&authority, &node, &kept)?
                }
                Err(error @ CtlError::Unreachable(_)) if !session.output.json => {
                    session.output.diagnostic(
                        "to work offline, pass a copy of the node's node.pem with --from",
                    );
                    return Err(error);
                }
                other => other?,
            },
        };
        files.replace(&out)?;
        let json = serde_json::json!({ "id": id, "name": name, "hosts": hosts, "out": out });
        session.output.show(&json, |o| {
            o.line(&format!("new certificate for node {name} in {}", out.display()));
            o.line(&format!("It is for node number {id} at {}.", hosts.join(", ")));
            if is_offline {
                o.line("Its membership was not checked: a removed node stays refused with any certificate.");
            }
            o.line(
                "Copy node.key, node.pem and ca.pem, in this order, into its identity directory. It loads",
            );
            o.line("them within seconds; if it does not, gslbctl status shows why.");
        })
    }
}

async fn from_cluster(
    authority: &Authority,
    node: &str,
    session: &Session,
) -> Result<(NodeName, NodeFiles)> {
    let reply: NodesReply = session.client()?.get(ListNodes).await?;
    let found = reply.nodes.into_iter().find(|n| n.name == node || n.id.to_string() == node);
    let line = found
        .ok_or_else(|| CtlError::File(format!("there is no node {node}: see gslbctl node list")))?;
    let hosts = hosts_of(&line.api, &line.raft);
    let files = if line.member == MemberKind::Observer {
        authority.issue_observer(line.id, &line.name, &hosts)?
    } else {
        authority.issue_node(line.id, &line.name, false, &hosts)?
    };
    Ok((NodeName { id: line.id, name: line.name, hosts }, files))
}

fn from_certificate(
    authority: &Authority,
    node: &str,
    file: &Path,
) -> Result<(NodeName, NodeFiles)> {
    let failed = |reason: String| CtlError::File(format!("{}: {reason}", file.display()));
    let pem = read_text(file)?;
    let (found, files) =
        authority.reissue(pem.as_bytes()).map_err(|error| failed(error.to_string()))?;
    if found.name != node && found.id.to_string() != node {
        return Err(failed(format!(
            "this is the certificate of node {}, not of {node}",
            found.name
        )));
    }
    Ok((found, files))
}
