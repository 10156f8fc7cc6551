//! `gslbctl cluster add-admin`, and the folders of operators.

use super::authority;
use crate::context::{Context, FILE_NAME};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_identity::AdminFiles;
use std::path::{Path, PathBuf};

/// Create a certificate and context for another admin; works offline.
#[derive(Debug, Args)]
#[command(after_help = "\
The admin has all rights, unless `user set` or `user remove` says otherwise. For other roles use \
`user add`.

Examples:
  gslbctl --context prod/ctl.toml cluster add-admin ann --out ann")]
pub struct AddAdmin {
    /// The admin's name: lower-case letters, digits and hyphens.
    name: String,
    /// The folder to create for that admin.
    #[arg(long)]
    out: PathBuf,
    /// The cluster's folder [default: the folder of the context file].
    #[arg(long)]
    dir: Option<PathBuf>,
}

impl AddAdmin {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, out, dir } = self;
        add_admin(&session.folder(dir)?, &name, &out)?;
        let context = out.join(FILE_NAME);
        let told = serde_json::json!({ "admin": name, "dir": out, "context": context });
        session.output.show(&told, |o| {
            o.line(&format!("{name} is now an admin: give them the folder {}", out.display()));
            o.line(&format!("  gslbctl --context {} status", context.display()));
        })
    }
}

/// Issues the folder of another admin: certificate and context file.
pub fn add_admin(dir: &Path, name: &str, out: &Path) -> Result<()> {
    let instead = format!(
        "Without it, create a token for {name} instead:\n  gslbctl token add {name} --role admin --for 90d --out {}",
        out.display()
    );
    let authority = authority::load(dir, &instead)?;
    let identity = authority.issue_admin(name)?;
    let known = Context::load(&dir.join(FILE_NAME))?;
    check_free(out)?;
    identity.save(out)?;
    copy_context(&known, out)
}

/// Makes the certificate of a user, not yet in its folder, which must hold none; `instead` says how else
/// the user can be let in.
pub(crate) fn issue_user(dir: &Path, name: &str, out: &Path, instead: &str) -> Result<AdminFiles> {
    check_free(out)?;
    Ok(authority::load(dir, instead)?.issue_user(name)?)
}

/// Refuses a folder that holds a key already.
fn check_free(out: &Path) -> Result<()> {
    if out.join("admin.key").exists() {
        let what = "already contains an operator's key: choose another --out";
        return Err(CtlError::File(format!("{} {what}", out.display())));
    }
    Ok(())
}

/// Writes a context into the folder of a certificate that names the same nodes.
pub(crate) fn copy_context(known: &Context, out: &Path) -> Result<()> {
    let mut context = Context::create(out)?;
    let api =
        |server: &String| server.trim_start_matches("https://").trim_end_matches('/').to_owned();
    known.servers().iter().try_for_each(|server| context.add_server(&api(server)))
}
