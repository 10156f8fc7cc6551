//! The `gslbctl force` command.

use super::target::{OverrideArgs, Target};
use crate::{Result, Session};
use clap::Args;
use gslb_api::OverrideWord;

/// Force a region, endpoint or address up or down, regardless of its health checks.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gslbctl force fra down --for 30m --reason \"power work\" --plan  # preview
  gslbctl force fra down --for 30m --reason \"power work\" --wait
  gslbctl force fra down --pool web --for 30m --reason \"bad release of web\"
  gslbctl force web-fra-1 up --permanent --reason \"probes are blocked, INC-77\"
  gslbctl force 2001:db8::10 down --for 1h --reason \"INC-78\"
  gslbctl clear fra")]
pub struct Force {
    #[command(flatten)]
    target: Target,
    /// The state to force.
    #[arg(ignore_case = true, required_unless_present = "clear", conflicts_with = "clear")]
    to: Option<UpOrDown>,
    #[command(flatten)]
    over: OverrideArgs,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum UpOrDown {
    /// Treat the target as healthy.
    Up,
    /// Treat the target as failed.
    Down,
}

impl Force {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let kind = self.to.map(|to| match to {
            UpOrDown::Up => OverrideWord::ForceUp,
            UpOrDown::Down => OverrideWord::ForceDown,
        });
        self.over.set(session, self.target, kind).await
    }
}
