//! The `gslbctl drill start` command.

use crate::change::print_notes;
use crate::change::{PlanOrWait, check_served, print_wait};
use crate::values::{canonical, duration};
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::StartDrill;
use gslb_api::{ChangeRequest, DrillRequest, DrillStarted, TrafficShares};
use gslb_model::AppId;
use gslb_model::{PoolId, RegionId};
use gslb_state::drill::Condition;

/// Take a region out of service for a limited time; its traffic returns automatically.
#[derive(Debug, Args)]
#[command(after_help = "\
Traffic leaves the region in even steps during the ramp time. It returns in the same way before the drill ends. \
Under every policy, the traffic goes where it would go if the region were down. The drill continues if the leader \
fails or all nodes restart.

The drill aborts, and traffic returns immediately, in these cases:
  - Another region of the same pools fails its health checks.
  - The --abort-if condition becomes true.
  - A region would get more traffic than its capacity.
  - The region is removed from the traffic file.

During the drill, `set-weight`, `force` and `drain` are refused for the region. A second drill is refused if it \
would send traffic to the same regions. Stop the drill first. An admin can instead use --accept running-drill, which ends \
the drill.

--abort-if takes these conditions, joined with `or`:
  share(REGION)>N%    The region's share of the queries exceeds N %. If there
                      are too few queries, its share of all possible answers
                      is used.
  healthy(REGION)<N%  Fewer than N % of the region's endpoints pass their
                      health checks.

Examples:
  gslbctl drill start fra --for 30m --ramp 5m --abort-if 'share(iad)>60%' \\
    --reason \"Q3 drill\"
  gslbctl drill start fra --for 30m --reason \"Q3 drill\" --plan  # preview
  gslbctl drill start fra --pool web --for 10m --reason \"web only\" --wait
  gslbctl drill start fra --for 2h --ramp 20m --reason \"DR-2\" \\
    --abort-if 'share(iad)>60% or healthy(sin)<50%'")]
pub struct Start {
    /// The region.
    region: RegionId,
    /// Drill only this pool in the region.
    #[arg(long)]
    pool: Option<PoolId>,
    /// Drill only the pools of this app.
    #[arg(long, conflicts_with = "pool")]
    app: Option<AppId>,
    /// The total duration, including both ramps, such as 30m; 1s to 72h.
    #[arg(long = "for", value_name = "TIME", value_parser = duration)]
    lasts: String,
    /// The time that traffic takes to leave the region, and again to return [default: immediately].
    #[arg(long, value_name = "TIME", value_parser = duration)]
    ramp: Option<String>,
    /// Abort the drill when this condition becomes true, such as 'share(iad)>60%'.
    #[arg(long, value_name = "CONDITION", value_parser = canonical::<Condition>)]
    abort_if: Option<String>,
    /// The reason, for the drill report.
    #[arg(long)]
    reason: String,
    /// Ignore safety rules and capacity limits (admins only).
    #[arg(long)]
    override_safety: bool,
    #[command(flatten)]
    how: PlanOrWait,
}

impl Start {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { region, pool, app, lasts, ramp, abort_if, reason, override_safety, how } = self;
        let request =
            DrillRequest { region, pool, app, lasts, ramp, abort_if, reason, override_safety };
        if how.plan {
            return session.plan(&ChangeRequest::Drill(request)).await;
        }
        let (client, output) = (session.client()?, session.output);
        let started: DrillStarted = client.submit(StartDrill, &request).await?;
        if !output.json {
            let notes = crate::change::print_harm(started.harm.as_ref(), &started.notes, output);
            let (id, at) = (started.id, started.revision);
            output.line(&format!("{}: drill {id}, committed at revision {at}", started.change));
            let projected = TrafficShares::new(started.basis, started.projected.clone());
            if !projected.is_empty() {
                let whose = if request.app.is_some() { " of all apps" } else { "" };
                output.line(&format!("traffic{whose} while it is out: {projected}"));
            }
            print_notes(notes, &started.stays, output);
        }
        let waited = how.wait.until_served(&client, started.revision).await?;
        output.show(&started, |o| print_wait(waited.as_ref(), o))?;
        check_served(waited.as_ref())
    }
}
