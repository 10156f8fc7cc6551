//! The `gslbctl set-weight` command.

use crate::change::{Expect, PlanOrWait};
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, WeightRequest};
use gslb_model::limits::WEIGHT_MAX;
use gslb_model::{PoolId, RegionId};

/// Set the runtime weight of a region.
#[derive(Debug, Args)]
#[command(after_help = "\
The weight is a traffic dial that works under every policy: with 100 declared, 20 leaves the region \
a fifth of its traffic and sends the rest to the next regions. It applies to all names, or with \
--pool to one pool, until you clear it or the traffic file declares another weight. A region of
weight 0 gets traffic only if nothing else is up.

Examples:
  gslbctl set-weight fra 20 --wait
  gslbctl set-weight fra 0 --plan          preview: where its traffic would go
  gslbctl set-weight fra 0 --pool web --reason \"web release\"
  gslbctl set-weight fra --clear           back to the declared weight
  gslbctl set-weight fra 20 --expect 1.42  only if unchanged since 1.42")]
pub struct SetWeight {
    /// The region.
    pub region: RegionId,
    /// The new weight, 0 to 1000.
    #[arg(value_parser = weight, allow_negative_numbers = true)]
    #[arg(required_unless_present = "clear", conflicts_with = "clear")]
    pub weight: Option<u16>,
    /// Go back to the declared weight.
    #[arg(long)]
    pub clear: bool,
    /// Only in this pool.
    #[arg(long)]
    pub pool: Option<PoolId>,
    /// Reason, for the audit trail.
    #[arg(long, default_value = "", hide_default_value = true)]
    pub reason: String,
    /// Ignore drills, safety rules and capacity limits (admins only; needs --reason).
    #[arg(long)]
    pub override_safety: bool,
    #[command(flatten)]
    pub expect: Expect,
    #[command(flatten)]
    pub how: PlanOrWait,
}

/// Parses a weight. A leading sign is rejected, because the user may mean a relative change, which is not supported.
fn weight(text: &str) -> Result<u16, String> {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_digit());
    let weight = text.parse().ok().filter(|weight| is_plain && *weight <= WEIGHT_MAX);
    weight.ok_or_else(|| {
        format!("expected the new weight, 0 to {WEIGHT_MAX}; steps such as +10 are not supported")
    })
}

impl SetWeight {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let change = ChangeRequest::Weight(WeightRequest {
            region: self.region,
            pool: self.pool,
            weight: self.weight,
            reason: self.reason,
            expect: self.expect.expect,
            override_safety: self.override_safety,
        });
        session.change(&change, &self.how).await
    }
}
