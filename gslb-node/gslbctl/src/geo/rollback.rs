//! The `gslbctl geo rollback` command.

use super::rollout::WaitForNodes;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::operations::GetGeoIp;
use gslb_api::{PlaceDataReply, PlaceDataRequest};

/// Roll back all nodes to the previous GeoIP databases.
#[derive(Debug, Args)]
#[command(after_help = "\
If a rollout is in progress, the command only cancels that rollout.

Examples:
  gslbctl geo rollback --reason \"INC-7: US clients sent to Europe\" --wait")]
pub struct Rollback {
    /// The reason, for `geo status` and the audit trail.
    #[arg(long)]
    reason: String,
    #[command(flatten)]
    wait: WaitForNodes,
}

impl Rollback {
    pub(super) async fn run(self, session: &Session) -> Result<()> {
        let client = session.client()?;
        let current: PlaceDataReply = client.get(GetGeoIp).await?;
        let files = match (&current.next, current.before) {
            (Some(_), _) => current.active.files,
            (None, Some(before)) => before,
            (None, None) => {
                let message = "there is no rollout to roll back: see gslbctl geo status";
                return Err(CtlError::Usage(message.to_owned()));
            }
        };
        let request =
            PlaceDataRequest { files, reason: self.reason, override_safety: false, is_new: false };
        let cancelled = current.next.as_ref().map(|next| next.files.as_slice());
        self.wait.roll_out(session, &client, request, cancelled).await
    }
}
