//! The `gslbctl cluster rotate-key` command.

use super::authority;
use super::issuer::seal_issuer;
use crate::{Result, Session};
use clap::Args;
use gslb_identity::ClusterKey;
use std::path::PathBuf;

/// Replace cluster.key, and the issuer key with which the nodes sign certificates.
#[derive(Debug, Args)]
#[command(
    visible_alias = "rekey",
    after_help = "\
Rotate the key once a year, or if cluster.key may have leaked. The old file is kept as cluster.key.old, and \
earlier ones as cluster.key.old.ID. A backup needs the key that its node had when it was saved, so keep a copy of \
all these files, apart from the backups.

Copy the new cluster.key to the identity directory of every node, with mode 0600. No restart is needed. A node \
without the new key cannot sign certificates, and `gslbctl status` lists that node. Existing certificates stay valid \
until they expire.

Examples:
  gslbctl --context prod/ctl.toml cluster rotate-key --reason \"INC-9\""
)]
pub struct RotateKey {
    /// The cluster directory, which contains ca.key [default: the directory of the context file].
    #[arg(long)]
    dir: Option<PathBuf>,
    /// The reason, for the audit trail.
    #[arg(long, default_value = "", hide_default_value = true)]
    reason: String,
}

impl RotateKey {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let dir = session.cluster_dir(self.dir)?;
        let client = session.client_in(&dir)?;
        let authority = authority::load(&dir, "")?;
        // Save the new key before encrypting anything with it. If the key were lost, that data could not be decrypted.
        let key = ClusterKey::next(&dir)?;
        // Also send the new cluster key, encrypted with the old cluster key. The nodes use the new key to verify the
        // issuing key and to re-encrypt DNSSEC keys. They must do so before the operator has copied the key file to
        // them.
        let previous = ClusterKey::load(&dir)?;
        let next = previous.map(|previous| previous.seal_next(&key)).transpose()?;
        let applied = seal_issuer(&client, &authority, &key, next, self.reason).await?;
        ClusterKey::activate_next(&dir)?;
        let file = dir.join(ClusterKey::FILE);
        let json =
            serde_json::json!({ "applied": applied, "cluster_key": file, "key_id": key.id() });
        session.output.show(&json, |o| {
            o.line(&format!("{}: committed at revision {}", applied.change, applied.revision));
            o.line(&format!("it is encrypted with the new {} (ID {})", file.display(), key.id()));
            o.line(
                "next: copy that file to the identity directory of every node (mode 0600). A node without",
            );
            o.line("it cannot sign certificates; gslbctl status names it.");
            o.line("Store a copy of the new key apart from the backups, which need it from now on.");
            o.line("Older backups still need the files cluster.key.old* in the same directory.");
        })
    }
}
