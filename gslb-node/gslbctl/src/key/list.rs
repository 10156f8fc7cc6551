//! The `gslbctl key list` command.

use crate::print::{Table, utc};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::KeysReply;
use gslb_api::operations::ListKeys;

/// List the TSIG keys, without their secrets.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gslbctl key list")]
pub struct List {
    #[command(flatten)]
    read: Read,
}

impl List {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: KeysReply = session.client()?.get_with(ListKeys, &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let headings =
                ["KEY", "ALGORITHM", "ZONES", "NAMES", "TYPES", "TRANSFERS", "ADDED", "BY"];
            let mut table = Table::new(&headings).if_empty("no keys");
            let or_all = |values: &[String]| {
                if values.is_empty() { "all".to_owned() } else { values.join(", ") }
            };
            for key in &reply.keys {
                let [zones, names, types] = [&key.zones, &key.names, &key.types]
                    .map(|list| if key.zones.is_empty() { "-".to_owned() } else { or_all(list) });
                let transfers = if key.transfer { "yes" } else { "no" }.to_owned();
                table.row(&[
                    &key.name,
                    &key.algorithm,
                    &zones,
                    &names,
                    &types,
                    &transfers,
                    &utc(key.at_ms),
                    &key.by,
                ]);
            }
            o.table(&table);
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}
