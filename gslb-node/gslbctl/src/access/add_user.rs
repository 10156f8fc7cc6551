//! The `gslbctl user add` command.

use super::grant::{GrantArgs, wait_for_all_nodes};
use crate::change::{SettingArgs, print_applied, print_wait, quoted};
use crate::cluster::{copy_context, issue_user};
use crate::context::FILE_NAME;
use crate::print::{Output, Tone};
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::ListUsers;
use gslb_api::{Applied, ChangeRequest, GrantShape, UserRequest, UsersReply};
use std::path::{Path, PathBuf};

/// Add a user with a role; with --out, also create the user's certificate.
#[derive(Debug, Args)]
#[command(after_help = "\
A viewer can only read. An operator can also change the traffic file, weights, overrides and drills. An admin can \
also change nodes, users, tokens and safety rules.

--zone and --region limit an operator to changes that affect these zones or regions. --out needs the cluster's \
ca.key.

Examples:
  gslbctl user add ann --role admin --out ann
  gslbctl user add bo --role operator --region fra --out bo
  gslbctl user add cy --role operator --zone shop.example --reason \"CHG-7\"")]
pub struct Add {
    /// The user's name: lower-case letters, digits and hyphens.
    name: String,
    #[command(flatten)]
    grant: GrantArgs,
    /// Create this directory, with the user's certificate, key and context file.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// The cluster directory, which contains ca.key [default: the directory of the context file].
    #[arg(long)]
    dir: Option<PathBuf>,
}

impl Add {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, grant, out, dir } = self;
        let (grant, SettingArgs { reason, preview }) = grant.into_parts();
        let user =
            UserRequest { name: name.clone(), grant: grant.clone(), expect: Some(0), reason };
        let change = ChangeRequest::User(user);
        if preview.plan {
            return session.plan(&change).await;
        }
        let (context, client) = session.connect()?;
        // Issue the certificate before adding the role. Issuing can fail locally, and a role without a certificate is
        // useless.
        let issued = match &out {
            Some(out) => {
                let hint = token_hint(&name, &grant, out);
                let dir = dir.unwrap_or_else(|| context.dir());
                Some((issue_user(&dir, &name, out, &hint)?, out))
            }
            None => None,
        };
        let users: UsersReply = client.get(ListUsers).await?;
        let was_removed = users.users.iter().any(|user| user.name == name && user.grant.is_none());
        let applied: Applied = client.change(&change).await?;
        if let Some((identity, out)) = &issued {
            identity.save(out)?;
            copy_context(&context, out)?;
        }
        let wait_reply = wait_for_all_nodes(&client, &applied).await?;
        let json = serde_json::json!({ "applied": applied, "out": out });
        session.output.show(&json, |o| {
            print_applied(&applied, o);
            print_wait(wait_reply.as_ref(), o);
            match &out {
                Some(out) => print_directory_hint(out, o),
                None => o.line("the role applies to every certificate with this name"),
            }
            if was_removed {
                warn_about_old_certificates(&name, o);
            }
        })
    }
}

fn warn_about_old_certificates(name: &str, o: Output) {
    let warning = format!(
        "{name} was removed before: the old certificates of that name are valid again. If one was stolen, \
         remove {name}, and add the user under another name"
    );
    o.paragraph(Tone::Warn, &warning);
}

/// Prints instructions for handing the new directory to the user.
pub(super) fn print_directory_hint(out: &Path, o: Output) {
    let (shown, context) = (out.display(), out.join(FILE_NAME));
    o.line(&format!("give the directory {shown} to the user; it contains the user's private key"));
    o.line(&format!("  gslbctl --context {} whoami", context.display()));
}

/// Returns a hint for an admin who cannot sign certificates. The hint shows the command that creates a token with the
/// rights in `grant` instead.
pub(super) fn token_hint(name: &str, grant: &GrantShape, out: &Path) -> String {
    let line = gslb_api::shell::add_token(name, grant);
    let out = quoted(&out.to_string_lossy());
    format!("Without it, create a token for {name} instead:\n  {line} --for 90d --out {out}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggested_token_keeps_every_limit() {
        let [zones, regions, apps, names] =
            ["z", "fra", "shop", "*.z"].map(|it| vec![it.to_owned()]);
        let hint = token_hint(
            "ann",
            &GrantShape { role: "operator".to_owned(), zones, regions, apps, names },
            Path::new("a b"),
        );
        assert!(
            hint.ends_with("--zone z --region fra --app shop --name '*.z' --for 90d --out 'a b'"),
            "{hint}"
        );
    }
}
