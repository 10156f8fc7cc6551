//! The `gslbctl zone list` command.

use crate::print::{Output, Table, Tone, ago, now_ms, span};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::ListZones;
use gslb_api::{PrimaryLine, ZoneLine, ZonesReply};
use gslb_model::DnsName;
use gslb_state::secondary_zones::accept_command;

/// List the zones with their serials, and the transfer status of secondary zones.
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
        let reply: ZonesReply = session.client()?.get_with(ListZones, &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let mut table =
                Table::new(&["ZONE", "SERIAL", "SIGNED", "FROM", "STATE"]).if_empty("no zones");
            for zone in &reply.zones {
                let signed = if zone.is_signed { "yes" } else { "no" }.to_owned();
                let state = zone
                    .primary
                    .as_ref()
                    .map_or_else(|| "-".to_owned(), |primary| transfer_state(primary, now_ms()));
                table.row(&[&zone.zone, &format_serial(zone), &signed, &source(zone), &state]);
            }
            o.table(&table);
            print_held(&reply, o);
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}

/// Prints the losses of each held transfer, which are too long for a table cell.
fn print_held(reply: &ZonesReply, o: Output) {
    for line in &reply.zones {
        let Some(held) = line.primary.as_ref().and_then(|primary| primary.held.as_ref()) else {
            continue;
        };
        let (zone, serial) = (line.zone.to_string(), held.serial);
        o.paragraph(
            Tone::Warn,
            &format!("! serial {serial} of {zone} would remove {}", held.removes),
        );
        if let Ok(apex) = zone.parse::<DnsName>() {
            o.line(&format!("  to accept the loss: {}", accept_command(&apex, serial)));
        }
    }
}

pub(crate) fn format_serial(zone: &ZoneLine) -> String {
    zone.serial.map_or_else(|| "-".to_owned(), |serial| serial.to_string())
}

/// Describes where the records of a zone come from.
pub(crate) fn source(zone: &ZoneLine) -> String {
    let Some(primary) = &zone.primary else { return "traffic file".to_owned() };
    let addresses =
        primary.addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    match &primary.listed_by {
        Some(catalog) => format!("catalog {catalog}"),
        None if primary.is_catalog => format!("{addresses} (a catalog)"),
        None => addresses,
    }
}

pub(crate) fn transfer_state(primary: &PrimaryLine, now_ms: u64) -> String {
    let mut state = match (primary.serial, primary.transferred_ms) {
        (Some(serial), Some(at_ms)) => {
            format!("serial {serial} transferred {}", ago(at_ms, now_ms))
        }
        (None, Some(_)) => "expired".to_owned(),
        (_, None) => "not transferred yet".to_owned(),
    };
    if let Some(held) = &primary.held {
        let (serial, since) = (held.serial, span(now_ms.saturating_sub(held.since_ms)));
        state = format!("serial {serial} held for {since}; {state}");
    }
    if let Some(at_ms) = primary.expires_ms {
        state += &format!("; expires in {}", span(at_ms.saturating_sub(now_ms)));
    }
    if let Some(reason) = &primary.failure {
        state += &format!("; {reason}");
    }
    state
}
