//! The `gslbctl unfreeze` command.

use crate::app::InApp;
use crate::change::PlanOrWait;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{AcceptRequest, ChangeRequest};
use gslb_model::PoolId;

/// Release the mass-failure brake of a pool, and remove its failed endpoints from answers.
#[derive(Debug, Args)]
#[command(
    visible_alias = "accept",
    after_help = "\
If most endpoints of a pool fail in every region at once, the health checks themselves are the likely cause. The \
mass-failure brake then freezes the pool's previous health state. Run this command if the endpoints really are down.

This command does not end a change freeze. For that, remove the freeze rule with `gslbctl rule remove`.

Examples:
  gslbctl unfreeze web --reason \"INC-12: the database is gone everywhere\"
  gslbctl unfreeze web --reason \"INC-12\" --wait"
)]
pub struct Unfreeze {
    /// The pool.
    pool: PoolId,
    /// The reason, for the audit trail.
    #[arg(long)]
    reason: String,
    #[command(flatten)]
    app: InApp,
    #[command(flatten)]
    how: PlanOrWait,
}

impl Unfreeze {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        self.app.check_pool(session, &self.pool).await?;
        let accept = AcceptRequest { pool: self.pool, reason: self.reason };
        session.change(&ChangeRequest::Accept(accept), &self.how).await
    }
}
