//! The `gslbctl node invites` and `uninvite` commands.

use crate::change::SettingArgs;
use crate::print::{Cell, Table, Tone, utc};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, InvitesReply, RemoveInviteRequest};

/// Revoke an unused invite.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gslbctl node uninvite fra-2")]
pub struct Uninvite {
    /// The name of the node.
    node: String,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Uninvite {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { node, setting: SettingArgs { reason, preview } } = self;
        let change = ChangeRequest::RemoveInvite(RemoveInviteRequest { node, reason });
        session.set(&change, preview, "").await
    }
}

/// List invites.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gslbctl node invites")]
pub struct Invites {
    #[command(flatten)]
    read: Read,
}

impl Invites {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: InvitesReply = session.client()?.get("/v1/invites", &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let mut table = Table::new(&["NODE", "STATE", "ENDS", "RAFT", "API", "BY"])
                .optional(&["RAFT", "API"])
                .worst_first()
                .if_empty("no invites");
            for invite in &reply.invites {
                let state = match invite.spent_by {
                    Some(id) => Cell::new(Tone::Plain, format!("joined as node {id}")),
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
