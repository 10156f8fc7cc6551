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
WARNING: The changes that were made after the backup are lost. If the data directory has a newer state of the same \
cluster, its active sites are kept, and so are its removals of tokens, users and keys.

The node starts from the backup as the only voter, with revisions above all earlier ones. The old contents of its \
data directory are moved aside, not deleted. GeoIP databases from `geo rollout` are also restored. If the backup \
lacks them, a warning lists the files to roll out again. The first audit record after the restore shows who restored \
which backup, from where and why.

To restore into a new cluster:
  1. Create the cluster with `gslbctl cluster init`.
  2. Restore on its first node, before that node starts. Pass the old cluster's
     cluster.key with --cluster-key, to decrypt the DNSSEC keys and the secret
     values of health checks.
  3. Start all nodes. They join automatically.
  4. If the nodes have new addresses, change the address records of the name
     servers, and the glue in the parent zones.

If the old cluster.key is lost, --without-secrets restores everything else. Queries for signed zones then get \
SERVFAIL, and the command lists the secrets that you must set again.

If the quorum is lost but a member still runs, use `gslbctl cluster take-over`, which needs no backup and no restart. \
To return such a cluster to a backup instead:
  1. If a node still runs, save the newest state with `gslbctl snapshot save`.
  2. Stop the node on which you will restore. The other surviving nodes can keep
     answering queries until step 4. A lost node must never start again with its
     old data.
  3. Restore the backup, and type the cluster's name to confirm.
  4. Start the restored node. Stop each other node, empty its data and identity
     directories, and create a new identity directory with `gslbctl node add`.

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
    /// The reason, for the audit trail.
    #[arg(long)]
    pub reason: String,
    /// Your name, for the audit trail [default: your login name on this machine].
    #[arg(long, value_name = "NAME")]
    pub by: Option<String>,
    /// The cluster.key that encrypted the backup's secrets. The files cluster.key* beside it and in this node's
    /// identity directory are tried too.
    #[arg(long, value_name = "FILE", conflicts_with = "without_secrets")]
    pub cluster_key: Option<PathBuf>,
    /// Restore without the secrets, if cluster.key is lost. Queries for signed zones then get SERVFAIL.
    #[arg(long)]
    pub without_secrets: bool,
    /// Use a history number (the 1 in revision 1.42) above this number. This is needed if an earlier restore has
    /// already used the number.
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
