//! The `gslbctl node invite` command.

use super::new_node::refuse_taken_name;
use crate::change::SettingArgs;
use crate::cluster::install_issuer;
use crate::print::utc;
use crate::values::{duration, host_port};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::operations::{InviteNode, ListInvites, ListNodes};
use gslb_api::{ChangeRequest, InviteRequest, Invited, InvitesReply, NodesReply};
use gslb_identity::{TokenFile, token};
use gslb_model::digest::hex;
use std::path::PathBuf;

/// Create a one-time token with which a new node joins the cluster.
#[derive(Debug, Args)]
#[command(after_help = "\
The new node creates its own key and sends the token to any node of the cluster. It receives its certificate and the \
cluster key in return. The token admits one node, and it expires.

Only the first invite of a cluster needs ca.key, to create the issuer key with which the nodes sign certificates.

Examples:
  gslbctl node invite fra-2 --raft 10.0.0.2:8054 --api 10.0.0.2:8053 \\
    --out fra-2.token
  gslb-node --join 10.0.0.1:8053 --token-file fra-2.token --dir fra-2")]
pub struct Invite {
    /// The node's name: lower-case letters, digits and hyphens.
    name: String,
    /// The address that other nodes connect to.
    #[arg(long, value_name = "HOST:PORT", value_parser = host_port)]
    raft: String,
    /// The address of the node's API, which gslbctl connects to.
    #[arg(long, value_name = "HOST:PORT", value_parser = host_port)]
    api: String,
    /// Invite a witness, which votes but answers no queries.
    #[arg(long)]
    witness: bool,
    /// The token's lifetime; at most 7d.
    #[arg(long = "for", value_name = "TIME", default_value = "1h", value_parser = duration)]
    lasts: String,
    /// Write the token to this file.
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    /// The cluster directory, which contains ca.key [default: the directory of the context file].
    #[arg(long)]
    dir: Option<PathBuf>,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Invite {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, raft, api, witness, lasts, out, dir, setting } = self;
        let SettingArgs { reason, preview } = setting;
        let ((context, client), dir) = (session.connect()?, session.cluster_dir(dir)?);
        if preview.plan {
            let sha256 = hex(&token::sha256(""));
            let request = InviteRequest { name, raft, api, witness, sha256, lasts, reason };
            return session.plan(&ChangeRequest::Invite(request)).await;
        }
        if out.exists() {
            let message = "already exists: choose another --out";
            return Err(CtlError::File(format!("{} {message}", out.display())));
        }
        let listed: NodesReply = client.get(ListNodes).await?;
        refuse_taken_name(&listed.nodes, &name)?;
        let invites: InvitesReply = client.get(ListInvites).await?;
        let is_first = invites.issuer_ends_s.is_none() && dir.join("ca.key").exists();
        if is_first {
            install_issuer(&client, &dir, reason.clone()).await?;
        }
        let no_randomness =
            || CtlError::File("the operating system returned no random bytes".to_owned());
        let secret = token::generate(&name).ok_or_else(no_randomness)?;
        let sha256 = hex(&token::sha256(&secret));
        let request =
            InviteRequest { name: name.clone(), raft, api, witness, sha256, lasts, reason };
        let invited: Invited = client.submit(InviteNode, &request).await?;
        let file = TokenFile {
            cluster: invited.cluster.clone(),
            cluster_uuid: invited.cluster_uuid.clone(),
            node: name.clone(),
            members: invited.members.clone(),
            token: secret,
            authority: context.ca_pem()?,
        };
        file.save(&out).map_err(|error| CtlError::unwritable(&out, error))?;
        let last_step = "Then delete the file. `gslbctl status` shows the node as a voter when it has caught up.";
        session.output.show(&invited, |o| {
            let (shown, until) = (out.display(), utc(invited.expires_ms));
            if is_first {
                o.line("the nodes can now sign certificates of new nodes");
            }
            o.line(&format!("node {name} can join once, until {until}, with the token in {shown}"));
            o.line("next: copy that file to the new machine (keep it secret), and run there:");
            let member = invited.members.first().map_or("HOST:PORT", String::as_str);
            o.line(&format!("  gslb-node --join {member} --token-file {shown} --dir {name}"));
            o.line(last_step);
        })
    }
}
