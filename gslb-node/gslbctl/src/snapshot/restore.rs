//! The `gslbctl snapshot restore` command.

use super::hand_over::run_node_binary;
use crate::print::Output;
use crate::{Result, Session};
use clap::Args;
use std::path::PathBuf;

/// A function that restores a backup into the data directory of a node on this machine.
pub type Restore = fn(SnapshotRestore, Output) -> Result<()>;

/// Restore a backup on the machine of a stopped node.
#[derive(Debug, Args)]
#[command(after_help = "\
The node continues from the backup as the only voter. Its revisions start above all earlier ones.
The old contents of its data directory are moved aside, not deleted. Rolled-out GeoIP files are restored, too; \
if the backup lacks them, a warning lists the files to roll out again.

Restore into a new cluster: create it (cluster init), restore on its first node before that starts, \
then start all nodes: they join by themselves. Pass the cluster.key of the old cluster with \
--cluster-key: it decrypts the keys of signed zones and secret headers of probes. If it is lost,
--without-secrets restores everything else: signed zones then get SERVFAIL, and it lists the headers
that you have to set again.

Restore a cluster that lost the majority of its voters for good:
  1. If a node still runs, save the newest state: gslbctl snapshot save
  2. Stop the node to restore on. The other remaining nodes may keep answering
     queries until step 4. No lost node may ever come back with its old data.
  3. Restore. You are asked to type the cluster's name, because every change
     since the backup is lost.
  4. Start it. For each other node: stop it, empty its data and identity
     directories, and create a new identity directory with gslbctl node add.
The first audit record after the restore shows who restored what, from where and why.

Examples:
  gslbctl snapshot restore prod.gslb --config fra-1/node.toml \\
    --reason \"new machines, CHG-7\"
  gslbctl snapshot restore prod.gslb --config fra-1/node.toml \\
    --reason INC-42 --confirm prod")]
pub struct SnapshotRestore {
    /// The backup file.
    pub file: PathBuf,
    /// The node's node.toml.
    #[arg(long, value_name = "FILE")]
    pub config: PathBuf,
    /// The cluster's name, to confirm without a prompt.
    #[arg(long, value_name = "CLUSTER")]
    pub confirm: Option<String>,
    /// Reason, for the audit trail.
    #[arg(long)]
    pub reason: String,
    /// Your name, for the audit trail [default: your login name on this machine].
    #[arg(long, value_name = "NAME")]
    pub by: Option<String>,
    /// The cluster.key that encrypted the backup's secrets [default: this node's cluster.key].
    #[arg(long, value_name = "FILE", conflicts_with = "without_secrets")]
    pub cluster_key: Option<PathBuf>,
    /// Restore without secrets, if cluster.key is lost: signed zones then get SERVFAIL.
    #[arg(long)]
    pub without_secrets: bool,
    /// Give the restored cluster a history number above this number; use it if another restore has already taken this
    /// number.
    #[arg(long, value_name = "HISTORY", default_value_t = 0)]
    pub above: u32,
}

impl SnapshotRestore {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        match session.restore {
            Some(restore) => restore(self, session.output),
            None => run_node_binary(&session.args),
        }
    }
}
