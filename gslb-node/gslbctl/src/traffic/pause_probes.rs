//! The `gslbctl pause-probes` command.

use crate::change::PlanOrWait;
use crate::values::duration;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, PauseProbesRequest};
use gslb_model::AppId;
use gslb_model::RegionId;

/// Pause the health checks of a region; its endpoints keep their current state.
#[derive(Debug, Args)]
#[command(after_help = "\
Use this command during work that breaks the health checks but not the service, such as a firewall or certificate \
change on the path of the probes. Failover is off during the pause: an endpoint that fails stays in the answers. For \
maintenance of the service, use `gslbctl drain` instead. The pause ends after the time given with --for, or with \
--clear.

Examples:
  gslbctl pause-probes fra --for 1h --reason \"CHG-1\"
  gslbctl pause-probes fra --clear")]
pub struct PauseProbes {
    /// The region.
    region: RegionId,
    /// Pause only the health checks of this app.
    #[arg(long)]
    app: Option<AppId>,
    /// The duration, such as 30m or 2h; at most 72h.
    #[arg(long = "for", value_name = "TIME", value_parser = duration)]
    #[arg(required_unless_present = "clear", conflicts_with = "clear")]
    lasts: Option<String>,
    /// Resume the health checks now.
    #[arg(long)]
    clear: bool,
    /// The reason, for `status` and the audit trail.
    #[arg(long, required_unless_present = "clear")]
    reason: Option<String>,
    #[command(flatten)]
    how: PlanOrWait,
}

impl PauseProbes {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { region, app, lasts, clear: _, reason, how } = self;
        let reason = reason.unwrap_or_default();
        let pause = PauseProbesRequest { region, app, lasts, reason };
        session.change(&ChangeRequest::PauseProbes(pause), &how).await
    }
}
