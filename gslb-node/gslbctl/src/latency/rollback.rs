//! The `gslbctl latency rollback` and `resume` commands.

use crate::change::PlanOrWait;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, HoldLatencyRequest};
use gslb_state::safety::Risk;

/// Roll back to the previous latency table, and keep it until `latency resume`.
#[derive(Debug, Args)]
#[command(after_help = "\
The cluster builds a new latency table from the load balancers' reports at most every 10 minutes. This command \
restores the previous table on all nodes, and discards all reports received so far. The cluster accepts no new table \
until you run `latency resume`.

Examples:
  gslbctl latency rollback --reason \"INC-7: wrong RTTs from fra\"
  gslbctl latency rollback --reason \"INC-7\" --wait")]
pub struct Rollback {
    /// The reason, for `latency status` and the audit trail.
    #[arg(long)]
    reason: String,
    #[command(flatten)]
    how: PlanOrWait,
}

impl Rollback {
    pub(super) async fn run(self, session: &Session) -> Result<()> {
        let hold =
            HoldLatencyRequest { rolled_back: true, reason: self.reason, override_safety: false };
        session.change(&ChangeRequest::HoldLatency(hold), &self.how).await
    }
}

/// Accept new RTT measurements again after a rollback.
#[derive(Debug, Args)]
#[command(after_help = "\
The next latency table is built from the reports of the last 2 minutes, or from the next reports if there are none. \
Stop a faulty reporter at least 2 minutes before you resume, or remove its token.

With --accept budget, the leader accepts the next table even if it exceeds the budget for large changes. This \
option also works without a preceding rollback.

Examples:
  gslbctl latency resume
  gslbctl latency resume --accept budget --reason \"CHG-7\"")]
pub struct Resume {
    /// The reason, for the audit trail.
    #[arg(long, default_value = "", hide_default_value = true)]
    reason: String,
    /// Let the next latency table exceed the budget for large changes (admins only; needs --reason).
    #[arg(long, requires = "reason")]
    override_safety: bool,
    #[command(flatten)]
    how: PlanOrWait,
}

impl Resume {
    pub(super) async fn run(self, session: &Session) -> Result<()> {
        let Self { reason, override_safety, how } = self;
        let override_safety = override_safety || session.accepts(Risk::Budget);
        let hold = HoldLatencyRequest { rolled_back: false, reason, override_safety };
        session.change(&ChangeRequest::HoldLatency(hold), &how).await
    }
}
