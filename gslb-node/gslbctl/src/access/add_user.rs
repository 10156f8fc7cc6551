//! The `gslbctl user add` command.

use super::grant::{GrantArgs, known_everywhere};
use crate::change::{SettingArgs, tell, tell_wait};
use crate::cluster::{copy_context, issue_user};
use crate::context::FILE_NAME;
use crate::print::{Output, Tone};
use crate::{Result, Session};
use clap::Args;
use gslb_api::{Applied, ChangeRequest, GrantShape, ReadParams, UserRequest, UsersReply};
use std::path::{Path, PathBuf};

/// Add a user with a role, and with --out create a certificate.
#[derive(Debug, Args)]
#[command(after_help = "\
Roles: a viewer reads; an operator also changes the traffic file, weights, overrides and drills; an \
admin also changes nodes, users, tokens and safety rules. --zone and --region limit an operator to \
changes that concern these. --out creates the user's directory; it needs the cluster's ca.key.

Examples:
  gslbctl user add ann --role admin --out ann
  gslbctl user add bo --role operator --region fra --out bo
  gslbctl user add cy --role operator --zone shop.example --reason \"CHG-7\"")]
pub struct Add {
    /// The user's name: lower-case letters, digits and hyphens.
    name: String,
    #[command(flatten)]
    grant: GrantArgs,
    /// Create this directory for the user, with certificate, key and context file.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// The cluster directory, which contains ca.key [default: the directory of the context file].
    #[arg(long)]
    dir: Option<PathBuf>,
}

impl Add {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, grant, out, dir } = self;
        let (grant, SettingArgs { reason, preview }) = grant.shape();
        let user =
            UserRequest { name: name.clone(), grant: grant.clone(), expect: Some(0), reason };
        let change = ChangeRequest::User(user);
        if preview.plan {
            return session.plan(&change).await;
        }
        let (context, client) = session.connect()?;
        // Issue the certificate first, because that can fail locally and a role without a certificate is useless.
        let issued = match &out {
            Some(out) => {
                let instead = by_token(&name, &grant, out);
                let dir = dir.unwrap_or_else(|| context.folder());
                Some((issue_user(&dir, &name, out, &instead)?, out))
            }
            None => None,
        };
        let known: UsersReply = client.get("/v1/users", &ReadParams::default()).await?;
        let was_removed = known.users.iter().any(|user| user.name == name && user.grant.is_none());
        let applied: Applied = client.change(&change).await?;
        if let Some((identity, out)) = &issued {
            identity.save(out)?;
            copy_context(&context, out)?;
        }
        let waited = known_everywhere(&client, &applied).await?;
        let told = serde_json::json!({ "applied": applied, "out": out });
        session.output.show(&told, |o| {
            tell(&applied, o);
            tell_wait(waited.as_ref(), o);
            match &out {
                Some(out) => tell_folder(out, o),
                None => o.line("the role applies to every certificate with this name"),
            }
            if was_removed {
                let what = format!(
                    "{name} was removed before: the old certificates of that name are valid again. If one was stolen, \
                     remove {name}, and add the user under another name"
                );
                o.say(Tone::Warn, &what);
            }
        })
    }
}

/// Prints instructions for handing the new directory to the user.
pub(super) fn tell_folder(out: &Path, o: Output) {
    let (shown, context) = (out.display(), out.join(FILE_NAME));
    o.line(&format!("give the directory {shown} to the user; it contains the user's private key"));
    o.line(&format!("  gslbctl --context {} whoami", context.display()));
}

/// Returns a hint for an admin who cannot sign certificates: the command that creates a token with the same rights.
pub(super) fn by_token(name: &str, grant: &GrantShape, out: &Path) -> String {
    let mut line = format!("gslbctl token add {name} --role {}", grant.role);
    for (option, values) in [("--zone", &grant.zones), ("--region", &grant.regions)] {
        values.iter().for_each(|value| line.extend([" ", option, " ", value]));
    }
    let out = out.display();
    format!("Without it, create a token for {name} instead:\n  {line} --for 90d --out {out}")
}
