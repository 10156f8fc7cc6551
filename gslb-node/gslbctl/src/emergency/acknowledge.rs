//! The `gslbctl emergency acknowledge` command.

use crate::change::SettingArgs;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{AcknowledgeRequest, ChangeRequest};

/// End the warning about a dropped emergency change.
#[derive(Debug, Args)]
#[command(after_help = "\
An emergency change is dropped if it conflicts with a change that the majority of the nodes made meanwhile. The \
acknowledgement changes no answers. If the dropped change is still needed, make it again.

Examples:
  gslbctl emergency acknowledge 1798375449120-3 --reason \"fra is back\"
  gslbctl emergency acknowledge all")]
pub struct Acknowledge {
    /// The ID of the change, as in `gslbctl emergency list`, or `all`.
    id: String,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Acknowledge {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { id, setting: SettingArgs { reason, preview } } = self;
        let change = ChangeRequest::AcknowledgeEmergency(AcknowledgeRequest { id, reason });
        session.set(&change, preview, "").await
    }
}
