//! The `gslbctl snapshot save` command.

use super::contents::{in_file, print_contents};
use crate::read::Read;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::operations::SaveBackup;
use gslb_api::{BackupFormat, SnapshotParams};
use gslb_backup::PendingBackup;
use std::io::Write;
use std::path::PathBuf;

/// Save a backup of the cluster's state to a file.
#[derive(Debug, Args)]
#[command(after_help = "\
The command works with any node, even if the cluster has no leader. It never writes an incomplete or damaged backup.

The backup contains the zones, policies, weights, overrides, health states, the newest audit records, and the GeoIP \
databases from `geo rollout`. DNSSEC keys and the secret values of health checks are encrypted with cluster.key, so \
keep a copy of that file too.

Examples:
  gslbctl snapshot save prod.gslb
  gslbctl snapshot save prod.gslb --consistency linearizable")]
pub struct Save {
    /// The backup file.
    file: PathBuf,
    #[command(flatten)]
    read: Read,
}

impl Save {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let client = session.client()?;
        let io_error = |error| CtlError::File(format!("{}: {error}", self.file.display()));
        let mut pending = PendingBackup::create(&self.file).map_err(io_error)?;
        let write = |chunk: &[u8]| pending.write_all(chunk).map_err(io_error);
        let read = self.read.params();
        let params =
            SnapshotParams { consistency: read.consistency, format: BackupFormat::Current };
        client.download(SaveBackup, &params, write).await?;
        match pending.commit().map_err(|error| in_file(&self.file, &error))? {
            Some(saved) => print_contents(&saved, session.output),
            None => {
                let bytes = self.file.metadata().map_err(io_error)?.len();
                let text = format!(
                    "saved {bytes} bytes, intact. Only a newer gslbctl can list or restore this backup"
                );
                session.output.show(&serde_json::json!({ "bytes": bytes }), |o| o.line(&text))
            }
        }
    }
}
