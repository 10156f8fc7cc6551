//! `gslbctl user set`, `list` and `remove`.

use super::grant::{GrantArgs, set_rights, words};
use crate::change::SettingArgs;
use crate::client::Client;
use crate::print::{Cell, Table, Tone, utc};
use crate::read::{Read, tell_age};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::{
    AuditParams, AuditReply, ChangeRequest, Consistency, ErrorBody, ReadParams, RemoveUserRequest,
    UserRequest, UsersReply,
};
use gslb_model::document::input::closest;

/// Change the role of a user.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gslbctl user set bo --role operator --region fra --region iad
  gslbctl user set bo --role viewer --expect 42  if last changed at 42")]
pub struct Set {
    /// The name.
    name: String,
    #[command(flatten)]
    grant: GrantArgs,
    /// Refuse unless the user last changed at this index (see `list`).
    #[arg(long, value_name = "INDEX")]
    expect: Option<u64>,
}

impl Set {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, grant, expect } = self;
        let (grant, SettingArgs { reason, preview }) = grant.shape();
        let user = UserRequest { name, grant, expect, reason };
        set_rights(session, &ChangeRequest::User(user), preview).await
    }
}

/// Revoke all rights of a user, whatever certificate it has.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gslbctl user remove bo --reason \"left the team\"
  gslbctl user remove cy --unlisted --reason \"lost laptop\"")]
pub struct Remove {
    /// Its name.
    name: String,
    /// Revoke an admin certificate of this name, although the cluster has not seen it.
    #[arg(long)]
    unlisted: bool,
    /// Refuse unless the user last changed at this index (see `list`).
    #[arg(long, value_name = "INDEX")]
    expect: Option<u64>,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Remove {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, unlisted, expect, setting: SettingArgs { reason, preview } } = self;
        if !unlisted {
            refuse_unknown(&session.client()?, &name).await?;
        }
        let change = ChangeRequest::RemoveUser(RemoveUserRequest { name, expect, reason });
        set_rights(session, &change, preview).await
    }
}

/// The cluster takes any name, since admins by certificate are not listed. With a misspelt one, somebody would keep
/// their rights.
async fn refuse_unknown(client: &Client, name: &str) -> Result<()> {
    let current = ReadParams { consistency: Consistency::Linearizable };
    let known: UsersReply = client.get("/v1/users", &current).await?;
    let names = || known.users.iter().map(|user| user.name.as_str());
    if names().any(|listed| listed == name) {
        return Ok(());
    }
    let audit: AuditReply = client.get("/v1/audit", &AuditParams::default()).await?;
    let mut changes = audit.entries.iter().filter(|entry| entry.actor == name);
    if changes.any(|entry| entry.proof.contains("certificate")) {
        return Ok(());
    }
    let meant = closest(name, names());
    let meant = meant.map_or_else(String::new, |meant| format!(" Did you mean {meant}?"));
    let what = format!(
        "there is no user {name}.{meant} To revoke a certificate made by `cluster add-admin`, add --unlisted"
    );
    Err(CtlError::Refused { status: 404, body: ErrorBody::new("not_found", what) })
}

/// List users and their roles.
#[derive(Debug, Args)]
#[command(after_help = "\
Admins made by `cluster init` or `cluster add-admin` have all rights by their certificate. They are \
listed only after `user set` or `user remove`.

Examples:
  gslbctl user list
  gslbctl user list --json | jq '.users[].name'
  gslbctl user list --consistency linearizable")]
pub struct List {
    #[command(flatten)]
    read: Read,
}

impl List {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: UsersReply = session.client()?.get("/v1/users", &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let mut table = Table::new(&["USER", "ROLE", "CHANGED", "WHEN", "BY"])
                .spare(&["BY", "CHANGED"])
                .or_say("no roles are set; admin certificates have all rights");
            for user in &reply.users {
                let role = match &user.grant {
                    Some(grant) => words(grant).into(),
                    None => Cell::new(Tone::Bad, "removed"),
                };
                table.row(&[&user.name, &role, &user.changed, &utc(user.at_ms), &user.by]);
            }
            o.table(&table);
            tell_age(o, reply.revision, &reply.read);
        })
    }
}
