//! The `gslbctl zone list` command.

use crate::print::{Table, ago, now_ms, span};
use crate::read::{Read, tell_age};
use crate::{Result, Session};
use clap::Args;
use gslb_api::{PrimaryLine, ZonesReply};

/// List zones with their serials, and the transfer status of secondary zones.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gslbctl zone list")]
pub struct List {
    #[command(flatten)]
    read: Read,
}

impl List {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: ZonesReply = session.client()?.get("/v1/zones", &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let mut table =
                Table::new(&["ZONE", "SERIAL", "SIGNED", "FROM", "STATE"]).or_say("no zones");
            for of in &reply.zones {
                let serial = of.serial.map_or_else(|| "-".to_owned(), |serial| serial.to_string());
                let signed = if of.is_signed { "yes" } else { "no" }.to_owned();
                let (from, state) = match &of.primary {
                    Some(primary) => (source(primary), state(primary)),
                    None => ("traffic file".to_owned(), "-".to_owned()),
                };
                table.row(&[&of.zone, &serial, &signed, &from, &state]);
            }
            o.table(&table);
            tell_age(o, reply.revision, &reply.read);
        })
    }
}

fn source(of: &PrimaryLine) -> String {
    let addresses = of.addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    match &of.listed_by {
        Some(catalog) => format!("catalog {catalog}"),
        None if of.is_catalog => format!("{addresses} (a catalog)"),
        None => addresses,
    }
}

fn state(of: &PrimaryLine) -> String {
    let now_ms = now_ms();
    let mut state = match (of.serial, of.transferred_ms) {
        (Some(serial), Some(at_ms)) => {
            format!("serial {serial} transferred {}", ago(at_ms, now_ms))
        }
        (None, Some(_)) => "expired".to_owned(),
        (_, None) => "not transferred yet".to_owned(),
    };
    if let Some(at_ms) = of.expires_ms {
        state += &format!("; expires in {}", span(at_ms.saturating_sub(now_ms)));
    }
    if let Some(why) = &of.failure {
        state += &format!("; {why}");
    }
    state
}
