//! The `gslbctl zone export` command.

use crate::client::Client;
use crate::read::Read;
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::ExportZone;
use gslb_api::{Consistency, ZoneExport, ZoneExportParams};

/// Print the last copy of a secondary zone as a zone file, even if the zone has expired.
#[derive(Debug, Args)]
#[command(after_help = "\
To take the zone over from its primary, save the output next to the traffic file, replace the zone's `primaries` and \
its other transfer settings by `file`, and apply the traffic file. Records that steered names replace, and records below \
a DNAME record, are printed as comments.

Examples:
  gslbctl zone export shop.example > shop.example.zone")]
pub struct Export {
    /// The secondary zone or catalog.
    zone: String,
    #[command(flatten)]
    read: Read,
}

impl Export {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply = fetch(&session.client()?, &self.zone, self.read.params().consistency).await?;
        session.output.show(&reply, |o| o.file(&reply.text))
    }
}

/// Fetches the last copy of a secondary zone.
pub(crate) async fn fetch(
    client: &Client,
    zone: &str,
    consistency: Consistency,
) -> Result<ZoneExport> {
    client.get_with(ExportZone, &ZoneExportParams { zone: zone.to_owned(), consistency }).await
}
