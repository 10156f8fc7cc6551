//! The `gslbctl unfreeze` command.

use crate::change::PlanOrWait;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{AcceptRequest, ChangeRequest};
use gslb_model::PoolId;

/// Apply health check results that the mass-failure brake has frozen.
#[derive(Debug, Args)]
#[command(
    visible_alias = "accept",
    after_help = "\
If most endpoints of a pool fail in every region at once, the checks themselves may be at fault, so \
the cluster keeps the previous state. If the endpoints really are down, this command takes them out.

Examples:
  gslbctl unfreeze web --reason \"INC-12: the database is gone everywhere\"
  gslbctl unfreeze web --reason \"INC-12\" --wait"
)]
pub struct Unfreeze {
    /// The pool.
    pool: PoolId,
    /// Reason, for the audit trail.
    #[arg(long)]
    reason: String,
    #[command(flatten)]
    how: PlanOrWait,
}

impl Unfreeze {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let accept = AcceptRequest { pool: self.pool, reason: self.reason };
        session.change(&ChangeRequest::Accept(accept), &self.how).await
    }
}
