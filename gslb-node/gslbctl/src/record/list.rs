//! The `gslbctl record list` command.

use crate::print::Table;
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::RecordsReply;
use gslb_api::operations::ListRecords;

/// List the dynamic records, which are not part of the traffic file.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gslbctl record list
  gslbctl record list --json | jq '.records[] | select(.hidden != null)'")]
pub struct List {
    #[command(flatten)]
    read: Read,
}

impl List {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: RecordsReply =
            session.client()?.get_with(ListRecords, &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let headings = ["NAME", "TTL", "TYPE", "DATA", "NOT SERVED"];
            let mut table = Table::new(&headings).if_empty("no dynamic records");
            for record in &reply.records {
                let hidden = record.hidden.as_deref().unwrap_or_default();
                table.row(&[
                    &record.name,
                    &record.ttl.to_string(),
                    &record.rtype,
                    &record.data,
                    &hidden,
                ]);
            }
            o.table(&table);
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}
