//! The `gslbctl secondary list` command.

use super::lag::{describe_lag, newer_serial};
use crate::print::{Table, ago, now_ms};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::SecondariesReply;
use gslb_api::operations::ListSecondaries;

/// List the secondary servers, and the serials that they last transferred.
#[derive(Debug, Args)]
#[command(after_help = "\
Each node keeps its record of transfers only until it restarts.

Examples:
  gslbctl secondary list")]
pub struct List {
    #[command(flatten)]
    read: Read,
}

impl List {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: SecondariesReply =
            session.client()?.get_with(ListSecondaries, &self.read.params()).await?;
        session.output.show(&reply, |o| {
            o.table(&settings(&reply));
            if !reply.secondaries.is_empty() {
                o.table_below(&transfers(&reply));
            }
            if !reply.lags.is_empty() {
                o.table_below(&lags(&reply));
            }
            if reply.transfers.iter().any(|transfer| newer_serial(&reply, transfer).is_some()) {
                o.line("If a secondary stays behind, gslbctl status shows the cause.");
            }
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}

fn settings(reply: &SecondariesReply) -> Table {
    let headings = ["SECONDARY", "ZONES", "KEY", "FROM", "NOTIFY", "STEERED NAMES"];
    let mut table = Table::new(&headings).if_empty("no secondary servers");
    let join_or = |values: &[String], fallback: &str| {
        if values.is_empty() { fallback.to_owned() } else { values.join(", ") }
    };
    for secondary in &reply.secondaries {
        let steered = match &secondary.place {
            Some(place) => format!("as for {place}"),
            None if secondary.without_steered => "left out".to_owned(),
            None => "as for an unknown location".to_owned(),
        } + if secondary.follow_health { ", follows health" } else { "" };
        let from = join_or(&secondary.from, "anywhere")
            + if secondary.tls_only { ", over TLS" } else { "" };
        let (zones, key) =
            (join_or(&secondary.zones, "all"), join_or(secondary.key.as_slice(), "-"));
        table.row(&[
            &secondary.name,
            &zones,
            &key,
            &from,
            &join_or(&secondary.notify, "-"),
            &steered,
        ]);
    }
    table
}

fn transfers(reply: &SecondariesReply) -> Table {
    let headings = ["SECONDARY", "ADDRESS", "ZONE", "SERIAL", "TRANSFERRED", "BY"];
    let mut table = Table::new(&headings).if_empty("no transfers yet");
    for transfer in &reply.transfers {
        let serial = match newer_serial(reply, transfer) {
            Some(now) => format!("{}, behind {now}", transfer.serial),
            None => transfer.serial.to_string(),
        };
        let (address, when) = (transfer.address.to_string(), ago(transfer.at_ms, now_ms()));
        table.row(&[&transfer.secondary, &address, &transfer.zone, &serial, &when, &transfer.node]);
    }
    table
}

fn lags(reply: &SecondariesReply) -> Table {
    let mut table = Table::new(&["SECONDARY", "ZONE", "LAG"]);
    for lag in &reply.lags {
        table.row(&[&lag.secondary, &lag.zone, &describe_lag(lag)]);
    }
    table
}
