//! The `gslbctl failback` command.

use super::active_settings::add_hints_if_not_found;
use crate::change::PlanOrWait;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, ResumeRequest};
use gslb_model::{PoolId, RegionId};

/// Fail back to a recovered region (manual failback).
#[derive(Debug, Args)]
#[command(
    visible_alias = "resume",
    after_help = "\
With resume = \"manual\" in a failover filter, a region that failed over stays out after it recovers, \
until you run this command. Refused while the region is down. If no other region is up, it gets \
traffic even before that.

Examples:
  gslbctl failback fra --reason \"INC-12: the database has caught up\" --wait
  gslbctl failback fra --pool web --reason \"INC-12\""
)]
pub struct Failback {
    /// The region.
    region: RegionId,
    /// Only in this pool.
    #[arg(long)]
    pool: Option<PoolId>,
    /// Reason, for the audit trail.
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
        let Self { region, pool, reason, override_safety, how } = self;
        let target = region.to_string();
        let change = ChangeRequest::Resume(ResumeRequest { region, pool, reason, override_safety });
        match session.change(&change, &how).await {
            Err(error) => Err(add_hints_if_not_found(session, error, &target).await),
            done => done,
        }
    }
}
