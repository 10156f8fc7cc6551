//! The `gslbctl secondary list` command.

use crate::print::{Table, ago, now_ms};
use crate::read::{Read, tell_age};
use crate::{Result, Session};
use clap::Args;
use gslb_api::SecondariesReply;

/// List secondary servers, and the serials that they last transferred.
#[derive(Debug, Args)]
#[command(after_help = "\
A node remembers its transfers until it is restarted.

Examples:
  gslbctl secondary list")]
pub struct List {
    #[command(flatten)]
    read: Read,
}

impl List {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: SecondariesReply =
            session.client()?.get("/v1/secondaries", &self.read.params()).await?;
        session.output.show(&reply, |o| {
            o.table(&settings(&reply));
            if !reply.secondaries.is_empty() {
                o.line("");
                o.table(&transfers(&reply));
            }
            tell_age(o, reply.revision, &reply.read);
        })
    }
}

fn settings(reply: &SecondariesReply) -> Table {
    let heads = ["SECONDARY", "ZONES", "KEY", "FROM", "NOTIFY", "STEERED NAMES"];
    let mut table = Table::new(&heads).or_say("no secondary servers");
    let or =
        |of: &[String], none: &str| if of.is_empty() { none.to_owned() } else { of.join(", ") };
    for of in &reply.secondaries {
        let steered = match &of.place {
            Some(place) => format!("as for {place}"),
            None if of.without_steered => "left out".to_owned(),
            None => "as for an unknown location".to_owned(),
        };
        let from = or(&of.from, "anywhere") + if of.tls_only { ", over TLS" } else { "" };
        let (zones, key) = (or(&of.zones, "all"), or(of.key.as_slice(), "-"));
        table.row(&[&of.name, &zones, &key, &from, &or(&of.notify, "-"), &steered]);
    }
    table
}

fn transfers(reply: &SecondariesReply) -> Table {
    let heads = ["SECONDARY", "ADDRESS", "ZONE", "SERIAL", "TRANSFERRED", "BY"];
    let mut table = Table::new(&heads).or_say("no transfers yet");
    for of in &reply.transfers {
        let serial = match reply.serials.get(&of.zone).filter(|now| **now != of.serial) {
            Some(now) => format!("{}, behind {now}", of.serial),
            None => of.serial.to_string(),
        };
        let (address, when) = (of.address.to_string(), ago(of.at_ms, now_ms()));
        table.row(&[&of.secondary, &address, &of.zone, &serial, &when, &of.node]);
    }
    table
}
