//! The `gslbctl user renew` command.

use super::add_user::{print_directory_hint, token_hint};
use super::grant::describe_grant;
use crate::cluster::{copy_context, issue_user};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::UsersReply;
use gslb_api::operations::{GetIdentity, ListUsers};
use std::path::PathBuf;

/// Create a new certificate for a user; the role stays the same.
#[derive(Debug, Args)]
#[command(after_help = "\
Use this command when a certificate is lost or about to expire. You also need it after a restore into a new cluster, \
because the new cluster has its own CA.

Earlier certificates from the same cluster stay valid until they expire. If a certificate was stolen, run `user \
remove` and add the user again under another name.

Examples:
  gslbctl user renew ann --out ann-new")]
pub struct Renew {
    /// The user's name.
    name: String,
    /// Create this directory, with the user's certificate, key and context file.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// The cluster directory, which contains ca.key [default: the directory of the context file].
    #[arg(long)]
    dir: Option<PathBuf>,
}

impl Renew {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, out, dir } = self;
        let (context, client) = session.connect()?;
        let reply: UsersReply = client.get(ListUsers).await?;
        let existing = reply.users.iter().find(|user| user.name == name).ok_or_else(|| {
            let hint = "see gslbctl user list, and cluster add-admin --help";
            CtlError::File(format!("there is no user {name}: {hint}"))
        })?;
        let Some(grant) = &existing.grant else {
            let message = format!("{name} was removed: to let them in again, use gslbctl user add");
            return Err(CtlError::File(message));
        };
        let dir = dir.unwrap_or_else(|| context.dir());
        let identity = issue_user(&dir, &name, &out, &token_hint(&name, grant, &out))?;
        identity.save(&out)?;
        copy_context(&context, &out)?;
        // The cluster learns the new expiry from the first use of the certificate.
        let _ = session.in_dir(&out).client()?.get(GetIdentity).await;
        session.output.show(&serde_json::json!({ "name": name, "out": out }), |o| {
            o.line(&format!("new certificate for {name}, who is {}", describe_grant(grant)));
            print_directory_hint(&out, o);
        })
    }
}
