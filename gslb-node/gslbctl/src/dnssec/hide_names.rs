//! The `gslbctl dnssec hide-names` command.

use super::SigningArgs;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, HideNamesRequest};

/// Use NSEC3 instead of NSEC, to prevent zone walking.
#[derive(Debug, Args)]
#[command(after_help = "\
A newly signed zone uses NSEC3 records, which contain hashes of its names. Each NSEC record contains the next name in \
the zone, so anyone can list all names. NSEC needs less CPU time, and its answers for nonexistent names are smaller. \
The zone stays valid during the switch.

Examples:
  gslbctl dnssec hide-names shop.example --reason \"policy\"
  gslbctl dnssec hide-names shop.example --clear --reason \"not needed\"")]
pub struct HideNames {
    /// The zone.
    zone: String,
    /// Switch back to NSEC.
    #[arg(long, visible_alias = "clear")]
    off: bool,
    #[command(flatten)]
    signing: SigningArgs,
}

impl HideNames {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { zone, off, signing: SigningArgs { reason, override_safety, how } } = self;
        let request = HideNamesRequest { zone, hide: !off, reason, override_safety };
        session.change(&ChangeRequest::HideNames(request), &how).await
    }
}
