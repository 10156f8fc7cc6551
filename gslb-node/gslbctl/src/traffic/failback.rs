//! The `gslbctl failback` and `gslbctl switchover` commands.

use super::active_settings::{active_settings, with_hints};
use crate::change::PlanOrWait;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, ResumeRequest, SwitchoverRequest};
use gslb_model::{AppId, DnsName, PoolId, RegionId};

/// Send traffic back to a region that has recovered (manual failback).
#[derive(Debug, Args)]
#[command(
    visible_alias = "resume",
    after_help = "\
If a failover filter has resume = \"manual\", a region gets no traffic after a failover until you run this command, \
even if it has recovered. The exception is when no other region is up. The command is refused while the region \
fails its probes, unless it is forced up. \
Names with single_site fail back only with --pool.

Examples:
  gslbctl failback fra --reason \"INC-12: the site is repaired\" --wait
  gslbctl failback fra --pool web --reason \"INC-12\"
  gslbctl failback fra --pool db --standby --reason \"INC-12: in sync\""
)]
pub struct Failback {
    /// The region.
    region: RegionId,
    /// Fail back only in this pool, and in the other pools of its names.
    #[arg(long)]
    pool: Option<PoolId>,
    /// Fail back only in the pools of this app.
    #[arg(long, conflicts_with = "pool")]
    app: Option<AppId>,
    /// Only readmit the region as a standby of names with single_site, without moving clients.
    #[arg(long, requires = "pool")]
    standby: bool,
    /// The reason, for the audit trail.
    #[arg(long)]
    reason: String,
    /// Ignore safety rules and capacity limits (admins only).
    #[arg(long)]
    override_safety: bool,
    #[command(flatten)]
    how: PlanOrWait,
}

impl Failback {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { region, pool, app, standby, reason, override_safety, how } = self;
        let target = region.to_string();
        let change = ChangeRequest::Resume(ResumeRequest {
            region,
            pool,
            app,
            standby,
            reason,
            override_safety,
        });
        match session.change(&change, &how).await {
            Err(error) if error.is_not_found() => {
                Err(with_hints(error, &active_settings(&session.client()?, &target).await))
            }
            done => done,
        }
    }
}

/// Make a region the active site of a name with manual failback.
#[derive(Debug, Args)]
#[command(after_help = "\
Other names with manual failback move too if they share a pool with the name. The previous site becomes a standby. The \
command is refused if the region is down or drained, or must first be readmitted for a name with single_site. If its \
check is wrong, force it up, and add --accept failing-endpoints. \
A switchover changes only DNS answers: afterwards, stop the old primary of a database, and then promote the new one.

Examples:
  gslbctl switchover db.shop.example iad --reason CHG-7 --plan
  gslbctl switchover db.shop.example iad --reason CHG-7 --wait")]
pub struct Switchover {
    /// The steered name.
    name: DnsName,
    /// The new active region.
    region: RegionId,
    /// The reason, for the audit trail.
    #[arg(long)]
    reason: String,
    /// Ignore safety rules and capacity limits (admins only).
    #[arg(long)]
    override_safety: bool,
    #[command(flatten)]
    how: PlanOrWait,
}

impl Switchover {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, region, reason, override_safety, how } = self;
        let request = SwitchoverRequest { name, region, reason, override_safety };
        session.change(&ChangeRequest::Switchover(request), &how).await
    }
}
