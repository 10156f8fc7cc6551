//! The `gslbctl node autopilot` command.

use crate::change::SettingArgs;
use crate::values::duration;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{AutopilotRequest, ChangeRequest};

/// Turn automatic replacement of dead voters on or off.
#[derive(Debug, Args)]
#[command(after_help = "\
On by default. When a voter has been dead for --dead-after, a standby learner (gslbctl node demote) \
takes its place, at most once in ten minutes. The learner must have caught up and be stable, and the \
other voters need a majority. The dead node becomes a standby learner when it returns.

Examples:
  gslbctl node autopilot off --reason \"network maintenance\"
  gslbctl node autopilot on --dead-after 5m")]
pub struct Autopilot {
    /// On or off.
    #[arg(ignore_case = true)]
    to: OnOrOff,
    /// How long a voter must be unreachable to count as dead [default: unchanged, initially 5m].
    #[arg(long, value_name = "TIME", value_parser = duration)]
    dead_after: Option<String>,
    #[command(flatten)]
    setting: SettingArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum OnOrOff {
    /// Replace dead voters.
    On,
    /// Do not replace dead voters.
    Off,
}

impl Autopilot {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { to, dead_after, setting: SettingArgs { reason, preview } } = self;
        let request = AutopilotRequest { on: to == OnOrOff::On, dead_after, reason };
        session.set(&ChangeRequest::Autopilot(request), preview, "").await
    }
}
