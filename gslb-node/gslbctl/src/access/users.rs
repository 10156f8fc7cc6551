//! The `gslbctl user set`, `list` and `remove` commands.

use super::grant::{GrantArgs, describe_grant, set_rights};
use crate::change::SettingArgs;
use crate::print::{Cell, Output, Table, Tone, utc};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, RemoveUserRequest, UserRequest, UsersReply};
use gslb_model::document::input::closest;

/// Change the role of a user.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gslbctl user set bo --role operator --region fra --region iad
  gslbctl user set bo --role viewer --expect 42  # if last changed at index 42")]
pub struct Set {
    /// The user's name.
    name: String,
    #[command(flatten)]
    grant: GrantArgs,
    /// Fail unless the user's last change has this index, as shown by `user list`.
    #[arg(long, value_name = "INDEX")]
    expect: Option<u64>,
}

impl Set {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, grant, expect } = self;
        let (grant, SettingArgs { reason, preview }) = grant.into_parts();
        let user = UserRequest { name, grant, expect, reason };
        set_rights(session, &ChangeRequest::User(user), preview).await
    }
}

/// Remove a user; all certificates of the user lose their permissions.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gslbctl user remove bo --reason \"left the team\"")]
pub struct Remove {
    /// The user's name.
    name: String,
    /// Fail unless the user's last change has this index, as shown by `user list`.
    #[arg(long, value_name = "INDEX")]
    expect: Option<u64>,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Remove {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, expect, setting: SettingArgs { reason, preview } } = self;
        let users: UsersReply = session.client()?.get("/v1/users", &()).await?;
        let remove = RemoveUserRequest { name: name.clone(), expect, reason };
        let change = ChangeRequest::RemoveUser(remove);
        set_rights(session, &change, preview).await?;
        if !preview.plan {
            warn_if_unlisted(&name, &users, session.output);
        }
        Ok(())
    }
}

/// Warns if the removed user was not in the user list, because the name may be a typo. The name may still be correct,
/// because admins who get their rights from a certificate are not listed.
fn warn_if_unlisted(name: &str, users: &UsersReply, output: Output) {
    if output.json || users.users.iter().any(|user| user.name == name) {
        return;
    }
    let suggestion = closest(name, users.users.iter().map(|user| user.name.as_str()));
    let suggestion =
        suggestion.map_or_else(String::new, |suggestion| format!(". Did you mean {suggestion}?"));
    let warning = format!(
        "{name} was not listed: this only revokes an admin certificate of that name{suggestion}"
    );
    output.paragraph(Tone::Warn, &warning);
}

/// List the users and their roles.
#[derive(Debug, Args)]
#[command(after_help = "\
Admins that were created by `cluster init` or `cluster add-admin` get their role from their certificate. They appear \
in this list only after `user set` or `user remove`.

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
                .optional(&["BY", "CHANGED"])
                .if_empty("no roles are set; admin certificates have all rights");
            for user in &reply.users {
                let role = match &user.grant {
                    Some(grant) => describe_grant(grant).into(),
                    None => Cell::new(Tone::Bad, "removed"),
                };
                table.row(&[&user.name, &role, &user.changed, &utc(user.at_ms), &user.by]);
            }
            o.table(&table);
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}
