//! The `gslbctl zone accept` command.

use crate::change::PlanOrWait;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{AcceptTransferRequest, ChangeRequest};

/// Serve a held transfer that removes most zones of a catalog, or most answers in use.
#[derive(Debug, Args)]
#[command(after_help = "\
`gslbctl zone list` shows what the transfer removes. If the removal is a mistake, repair the zone at its primary instead:
the hold then ends by itself.

Examples:
  gslbctl zone accept shop.example
  gslbctl zone accept catalog.invalid --serial 2026122602 --reason CHG-1")]
pub struct Accept {
    /// The secondary zone or catalog.
    zone: String,
    /// The held serial that you have checked; by default the first that was held. Refused if a later serial removes
    /// more.
    #[arg(long)]
    serial: Option<u32>,
    /// Reason, for the audit trail.
    #[arg(long, default_value = "", hide_default_value = true)]
    reason: String,
    #[command(flatten)]
    how: PlanOrWait,
}

impl Accept {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { zone, serial, reason, how } = self;
        let change = ChangeRequest::AcceptTransfer(AcceptTransferRequest { zone, serial, reason });
        session.change(&change, &how).await
    }
}
