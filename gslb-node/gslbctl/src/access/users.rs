//! The `gslbctl user set`, `list`, `remove` and `restore` commands.

use super::grant::{GrantArgs, describe_grant, set_rights};
use crate::change::SettingArgs;
use crate::print::{Cell, Output, Table, Tone, utc};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::ListUsers;
use gslb_api::{ChangeRequest, RemoveUserRequest, RestoreUserRequest, UserRequest, UsersReply};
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

/// Remove a user, which ends all certificates or sign-ins of that user.
#[derive(Debug, Args)]
#[command(after_help = "\
The reply lists the tokens that have the user's name or that the user has created. An identity of a provider stays \
blocked until `user restore`.

Examples:
  gslbctl user remove bo --reason \"left the team\"
  gslbctl user remove corp:00u1abc --with-tokens")]
pub struct Remove {
    /// The user's name, or an identity as shown by `user list`.
    name: String,
    /// Remove the user's tokens too.
    #[arg(long)]
    with_tokens: bool,
    /// Fail unless the user's last change has this index, as shown by `user list`.
    #[arg(long, value_name = "INDEX")]
    expect: Option<u64>,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Remove {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, with_tokens, expect, setting: SettingArgs { reason, preview } } = self;
        let users: UsersReply = session.client()?.get(ListUsers).await?;
        let remove = RemoveUserRequest { name: name.clone(), expect, reason, with_tokens };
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
    let is_person = users.people.iter().any(|person| person.identity == name);
    if output.json || is_person || users.users.iter().any(|user| user.name == name) {
        return;
    }
    if name.contains(':') {
        return output.paragraph(
            Tone::Warn,
            &format!("{name} was not listed: check the ID in gslbctl user list"),
        );
    }
    let suggestion = closest(name, users.users.iter().map(|user| user.name.as_str()));
    let suggestion =
        suggestion.map_or_else(String::new, |suggestion| format!(". Did you mean {suggestion}?"));
    let warning = format!(
        "{name} was not listed: this only revokes an admin certificate of that name{suggestion}"
    );
    output.paragraph(Tone::Warn, &warning);
}

/// Let a removed identity of a provider sign in again.
#[derive(Debug, Args)]
#[command(after_help = "\
Earlier sign-ins stay ended. To restore a user with a certificate, run `user set`.

Examples:
  gslbctl user restore corp:00u1abc")]
pub struct Restore {
    /// The identity, as shown by `user list`.
    name: String,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Restore {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, setting: SettingArgs { reason, preview } } = self;
        set_rights(
            session,
            &ChangeRequest::RestoreUser(RestoreUserRequest { name, reason }),
            preview,
        )
        .await
    }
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
        let reply: UsersReply = session.client()?.get_with(ListUsers, &self.read.params()).await?;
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
            if !reply.people.is_empty() {
                let mut people = Table::new(&["IDENTITY", "PERSON", "FIRST SIGN-IN"])
                    .optional(&["FIRST SIGN-IN"]);
                reply
                    .people
                    .iter()
                    .for_each(|it| people.row(&[&it.identity, &it.label, &utc(it.since_ms)]));
                o.table_below(&people);
            }
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}
