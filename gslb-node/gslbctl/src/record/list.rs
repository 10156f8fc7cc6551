//! The `gslbctl record list` command.

use crate::print::Table;
use crate::read::{Read, tell_age};
use crate::{Result, Session};
use clap::Args;
use gslb_api::RecordsReply;

/// List the dynamic records, which are set outside the traffic file.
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
        let reply: RecordsReply = session.client()?.get("/v1/records", &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let heads = ["NAME", "TTL", "TYPE", "DATA", "NOT SERVED"];
            let mut table = Table::new(&heads).or_say("no dynamic records");
            for of in &reply.records {
                let hidden = of.hidden.as_deref().unwrap_or_default();
                table.row(&[&of.name, &of.ttl.to_string(), &of.rtype, &of.data, &hidden]);
            }
            o.table(&table);
            tell_age(o, reply.revision, &reply.read);
        })
    }
}
