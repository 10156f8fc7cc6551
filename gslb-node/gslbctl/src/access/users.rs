//! The `gslbctl user set`, `list` and `remove` commands.

use super::grant::{GrantArgs, set_rights, words};
use crate::change::SettingArgs;
use crate::print::{Cell, Output, Table, Tone, utc};
use crate::read::{Read, tell_age};
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, ReadParams, RemoveUserRequest, UserRequest, UsersReply};
use gslb_model::document::input::closest;

/// Change the role of a user.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gslbctl user set bo --role operator --region fra --region iad
  gslbctl user set bo --role viewer --expect 42  if last changed at 42")]
pub struct Set {
    /// The user's name.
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

/// Revoke all rights of a user, regardless of the user's certificates.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gslbctl user remove bo --reason \"left the team\"")]
pub struct Remove {
    /// The user's name.
    name: String,
    /// Refuse unless the user last changed at this index (see `list`).
    #[arg(long, value_name = "INDEX")]
    expect: Option<u64>,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Remove {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, expect, setting: SettingArgs { reason, preview } } = self;
        let known: UsersReply = session.client()?.get("/v1/users", &ReadParams::default()).await?;
        let remove = RemoveUserRequest { name: name.clone(), expect, reason };
        let change = ChangeRequest::RemoveUser(remove);
        set_rights(session, &change, preview).await?;
        if !preview.plan {
            tell_unknown(&name, &known, session.output);
        }
        Ok(())
    }
}

/// Warns if the removed user was not listed. The name may be a typo, since only admins by certificate are unlisted.
fn tell_unknown(name: &str, known: &UsersReply, output: Output) {
    if output.json || known.users.iter().any(|user| user.name == name) {
        return;
    }
    let meant = closest(name, known.users.iter().map(|user| user.name.as_str()));
    let meant = meant.map_or_else(String::new, |meant| format!(". Did you mean {meant}?"));
    let what = format!(
        "{name} was not listed: this only revokes an admin certificate of that name{meant}"
    );
    output.say(Tone::Warn, &what);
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
