//! The `gslbctl relearn` command.

use crate::change::PlanOrWait;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, RelearnRequest};
use gslb_model::{AppId, PoolId, RegionId};

/// Accept the present response times and errors of a region as normal.
#[derive(Debug, Args)]
#[command(after_help = "\
Use this command if degrade = \"auto\" has moved clients away from a region that works as intended. The clients return, \
and the nodes learn the response times again. The present error rate is accepted for a day. The region still loses its \
clients if it fails, or exceeds a limit that the traffic file sets.

`gslbctl overrides` lists the accepted error rates, and --clear ends them. A name still counts as harmed while over 5 % \
of its requests fail.

Examples:
  gslbctl relearn fra --pool web --plan
  gslbctl relearn fra --pool web --reason \"slower health page\" --wait
  gslbctl relearn fra --pool web --clear")]
pub struct Relearn {
    /// The region.
    region: RegionId,
    /// Relearn only in this pool.
    #[arg(long)]
    pool: Option<PoolId>,
    /// Relearn only in the pools of this app.
    #[arg(long, conflicts_with = "pool")]
    app: Option<AppId>,
    /// End the accepted error rate now. The learned response times stay.
    #[arg(long)]
    clear: bool,
    /// The reason, for the audit trail.
    #[arg(long)]
    reason: Option<String>,
    /// Ignore safety rules and capacity limits (admins only).
    #[arg(long, requires = "reason")]
    override_safety: bool,
    #[command(flatten)]
    how: PlanOrWait,
}

impl Relearn {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { region, pool, app, clear, reason, override_safety, how } = self;
        let reason = reason.unwrap_or_default();
        let request = RelearnRequest { region, pool, app, clear, reason, override_safety };
        session.change(&ChangeRequest::Relearn(request), &how).await
    }
}
