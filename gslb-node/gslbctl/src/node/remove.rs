//! The `gslbctl node remove` command.

use crate::change::Preview;
use crate::client::Client;
use crate::context::Context;
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::ListNodes;
use gslb_api::{ChangeRequest, MemberKind, NodeLine, NodesReply, RemoveNodeRequest};

/// Remove a node permanently.
#[derive(Debug, Args)]
#[command(after_help = "\
The command is refused if the remaining voters would have no reachable majority. The node's number is never reused.

Examples:
  gslbctl node remove fra-1
  gslbctl node remove 3")]
pub struct Remove {
    /// The node's name or number.
    node: String,
    #[command(flatten)]
    preview: Preview,
}

impl Remove {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { node, preview } = self;
        let apis = api_addresses(&session.client()?, &node).await;
        let next =
            "Now stop that node, and remove its addresses from the zone's NS records and glue.";
        session.set(&ChangeRequest::RemoveNode(RemoveNodeRequest { node }), preview, next).await?;
        if !preview.plan {
            remove_from_context(session.context()?, apis);
        }
        Ok(())
    }
}

/// Returns the API address of `node` and the API addresses of the other serving members. Returns `None` if the node is
/// unknown or a witness, which no context file lists, or if the request fails.
pub(super) async fn api_addresses(client: &Client, node: &str) -> Option<(String, Vec<String>)> {
    let reply: NodesReply = client.get(ListNodes).await.ok()?;
    let is_target = |line: &NodeLine| line.name == node || line.id.to_string() == node;
    let (target, others): (Vec<NodeLine>, Vec<NodeLine>) =
        reply.nodes.into_iter().partition(is_target);
    let members =
        others.into_iter().filter(|line| line.member != MemberKind::Observer && line.serves());
    let others = members.map(|line| line.api).collect();
    Some((target.into_iter().find(NodeLine::serves)?.api, others))
}

/// Removes a departing node from the context file.
pub(super) fn remove_from_context(mut context: Context, apis: Option<(String, Vec<String>)>) {
    // Ignore errors: if the file is read-only, later commands only lose a moment by trying the removed node.
    let _ = apis.map(|(api, others)| context.drop_server(&api, &others));
}
