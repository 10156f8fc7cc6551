//! The `gslbctl zone retransfer` command.

use crate::change::SettingArgs;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, RetransferRequest};

/// Transfer a secondary zone again, regardless of its primary's serial.
#[derive(Debug, Args)]
#[command(after_help = "\
Use this command if the primary's serial has decreased, or if the zone has changed without a new serial. With several \
primaries, the zone comes from the primary with the highest serial.

Examples:
  gslbctl zone retransfer shop.example")]
pub struct Retransfer {
    /// The zone.
    zone: String,
    /// Ignore the budget for large changes (admins only; needs --reason).
    #[arg(long, requires = "reason")]
    override_safety: bool,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Retransfer {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { zone, override_safety, setting: SettingArgs { reason, preview } } = self;
        let change = ChangeRequest::Retransfer(RetransferRequest { zone, reason, override_safety });
        session.set(&change, preview, "gslbctl zone list shows when the transfer is done.").await
    }
}
