//! Commands that manage the identities of nodes and their roles in the cluster.

mod add;
mod autopilot;
mod drain;
mod invite;
mod invites;
mod list;
mod new_node;
mod promote;
mod readmit;
mod remove;
mod renew;
mod replace;
pub(crate) mod versions;
pub(crate) mod xdp;

pub(crate) use new_node::add_founders;
pub use new_node::{NewNode, NodeKind, add, add_founder};

use crate::change::SettingArgs;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, SeatRequest};

commands! {
    /// Add, list, replace and remove nodes.
    pub enum NodeCommand {
        Add(add::Add),
        Invite(invite::Invite),
        Invites(invites::Invites),
        #[command(hide = true)]
        Uninvite(invites::Remove),
        Renew(renew::Renew),
        List(list::List),
        Promote(promote::Promote),
        Demote(promote::Demote),
        Replace(replace::Replace),
        Readmit(readmit::Readmit),
        Drain(drain::Drain),
        Clear(drain::Clear),
        Autopilot(autopilot::Autopilot),
        Xdp(xdp::Xdp),
        Remove(remove::Remove),
    }
}

#[derive(Debug, Args)]
#[group(skip)]
pub struct NodeAndReason {
    /// The node's name or number.
    node: String,
    #[command(flatten)]
    setting: SettingArgs,
}

impl NodeAndReason {
    /// Applies `role` to the node, and prints the hint `next`.
    async fn set_role(self, session: &Session, role: SeatRequest, next: &str) -> Result<()> {
        let role = SeatRequest { node: self.node, reason: self.setting.reason, ..role };
        session.set(&ChangeRequest::NodeRole(role), self.setting.preview, next).await
    }
}
