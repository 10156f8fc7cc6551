//! The `gslbctl dnssec zone-key` command.

use super::SigningArgs;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, ZoneSigningRequest};

/// Use a separate zone-signing key (ZSK), which can be replaced without a new DS record.
#[derive(Debug, Args)]
#[command(after_help = "\
By default, one key signs the whole zone, and replacing that key needs a new DS record in the parent zone. After \
this command, a ZSK signs the records, and the original key (the KSK) signs only the keys. Run the command again to \
replace the ZSK now.

Examples:
  gslbctl dnssec zone-key shop.example --every 90d --reason \"policy\"
  gslbctl dnssec zone-key shop.example --clear --reason \"not needed\"")]
pub struct ZoneKey {
    /// The zone.
    zone: String,
    /// Replace the ZSK automatically at this interval, such as 90d [default: unchanged; initially no automatic
    /// replacement].
    #[arg(long, value_name = "TIME", conflicts_with = "off")]
    every: Option<String>,
    /// Switch back to a single key for the whole zone.
    #[arg(long, visible_alias = "clear")]
    off: bool,
    #[command(flatten)]
    signing: SigningArgs,
}

impl ZoneKey {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { zone, every, off, signing: SigningArgs { reason, override_safety, how } } = self;
        let request = ZoneSigningRequest { zone, on: !off, every, reason, override_safety };
        session.change(&ChangeRequest::ZoneSigning(request), &how).await
    }
}
