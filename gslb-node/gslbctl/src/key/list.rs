//! The `gslbctl key list` command.

use crate::print::{Table, utc};
use crate::read::{Read, tell_age};
use crate::{Result, Session};
use clap::Args;
use gslb_api::KeysReply;

/// List keys, without their secrets.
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
        let reply: KeysReply = session.client()?.get("/v1/keys", &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let heads = ["KEY", "ALGORITHM", "ZONES", "NAMES", "TYPES", "TRANSFERS", "ADDED", "BY"];
            let mut table = Table::new(&heads).or_say("no keys");
            let or_all =
                |of: &[String]| if of.is_empty() { "all".to_owned() } else { of.join(", ") };
            for of in &reply.keys {
                let [zones, names, types] = [&of.zones, &of.names, &of.types]
                    .map(|list| if of.zones.is_empty() { "-".to_owned() } else { or_all(list) });
                let transfers = if of.transfer { "yes" } else { "no" }.to_owned();
                table.row(&[
                    &of.name,
                    &of.algorithm,
                    &zones,
                    &names,
                    &types,
                    &transfers,
                    &utc(of.at_ms),
                    &of.by,
                ]);
            }
            o.table(&table);
            tell_age(o, reply.revision, &reply.read);
        })
    }
}
