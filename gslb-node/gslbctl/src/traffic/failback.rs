//! The `gslbctl failback` command.

use super::active_settings::{active_settings, with_hints};
use crate::change::PlanOrWait;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, ResumeRequest};
use gslb_model::{AppId, PoolId, RegionId};

/// Send traffic back to a region that has recovered (manual failback).
#[derive(Debug, Args)]
#[command(
    visible_alias = "resume",
    after_help = "\
If a failover filter has resume = \"manual\", a region gets no traffic after a failover until you run this command, \
even if it has recovered. The exception is when no other region is up. The command is refused while the region is \
down.

Examples:
  gslbctl failback fra --reason \"INC-12: the database has caught up\" --wait
  gslbctl failback fra --pool web --reason \"INC-12\""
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
        let Self { region, pool, app, reason, override_safety, how } = self;
        let target = region.to_string();
        let change =
            ChangeRequest::Resume(ResumeRequest { region, pool, app, reason, override_safety });
        match session.change(&change, &how).await {
            Err(error) if error.is_not_found() => {
                Err(with_hints(error, &active_settings(&session.client()?, &target).await))
            }
            done => done,
        }
    }
}
