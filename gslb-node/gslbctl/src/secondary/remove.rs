//! The `gslbctl secondary remove` command.

use crate::change::SettingArgs;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, RemoveSecondaryRequest};

/// Refuse a secondary's transfers from now on; it keeps answering until its zones expire.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gslbctl secondary remove ns2 --reason CHG-1")]
pub struct Remove {
    /// The secondary's name.
    name: String,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Remove {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, setting: SettingArgs { reason, preview } } = self;
        let change = ChangeRequest::RemoveSecondary(RemoveSecondaryRequest { name, reason });
        session.set(&change, preview, "").await
    }
}
