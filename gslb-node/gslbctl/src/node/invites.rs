//! The `gslbctl node invites` commands.

use super::invite::Invite;
use crate::change::SettingArgs;
use crate::print::{Cell, Table, Tone, utc};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::ListInvites;
use gslb_api::{ChangeRequest, InvitesReply, RemoveInviteRequest};

/// List the invites of new nodes, or revoke one.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "\
Without a subcommand, lists the invites. `gslbctl node invite` creates an invite.

Examples:
  gslbctl node invites
  gslbctl node invites remove fra-2"
)]
pub struct Invites {
    #[command(subcommand)]
    command: Option<InvitesCommand>,
    #[command(flatten)]
    read: Read,
}

commands! {
    enum InvitesCommand {
        List(List),
        #[command(hide = true)]
        Add(Invite),
        Remove(Remove),
    }
}

impl Invites {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        self.command.unwrap_or(InvitesCommand::List(List { read: self.read })).run(session).await
    }
}

/// Revoke an unused invite.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gslbctl node invites remove fra-2")]
pub struct Remove {
    /// The name of the invited node.
    node: String,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Remove {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { node, setting: SettingArgs { reason, preview } } = self;
        let change = ChangeRequest::RemoveInvite(RemoveInviteRequest { node, reason });
        session.set(&change, preview, "").await
    }
}

/// List the invites, with their state and expiry.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gslbctl node invites list")]
struct List {
    #[command(flatten)]
    read: Read,
}

impl List {
    async fn run(self, session: &Session) -> Result<()> {
        let reply: InvitesReply =
            session.client()?.get_with(ListInvites, &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let mut table = Table::new(&["NODE", "STATE", "ENDS", "RAFT", "API", "BY"])
                .optional(&["RAFT", "API"])
                .worst_first()
                .if_empty("no invites");
            for invite in &reply.invites {
                let state = match invite.spent_by {
                    Some(_) => Cell::new(Tone::Plain, "joined"),
                    None => Cell::new(Tone::Warn, "waits"),
                };
                table.row(&[
                    &invite.name,
                    &state,
                    &utc(invite.expires_ms),
                    &invite.raft,
                    &invite.api,
                    &invite.by,
                ]);
            }
            o.table(&table);
            match reply.issuer_ends_s {
                Some(ends_s) => {
                    let until = utc(ends_s.saturating_mul(1_000));
                    o.line(&format!("the nodes can sign certificates until {until}"));
                }
                None => o.line(
                    "the nodes cannot sign certificates; to change that: gslbctl cluster issuer",
                ),
            }
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}
