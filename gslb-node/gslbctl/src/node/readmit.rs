//! The `gslbctl node readmit` command.

use super::NodeAndReason;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, ReadmitNodeRequest};

/// Readmit a member that has lost its data directory or volume.
#[derive(Debug, Args)]
#[command(after_help = "\
Start the member first, with its old identity and an empty data directory. The other members need a quorum. The member \
leaves Raft, downloads the state, and gets its role back once it has caught up. The lost directory can never be used \
again.

Examples:
  gslbctl node readmit gslb-0 --reason \"lost volume\"")]
pub struct Readmit {
    #[command(flatten)]
    of: NodeAndReason,
}

impl Readmit {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let NodeAndReason { node, setting } = self.of;
        let next =
            format!("{node} gets its role back once it has caught up: see gslbctl node list.");
        let request = ReadmitNodeRequest { node, reason: setting.reason };
        session.set(&ChangeRequest::ReadmitNode(request), setting.preview, &next).await
    }
}
