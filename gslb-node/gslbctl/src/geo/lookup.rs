//! The `gslbctl geo lookup` command.

use super::place_table;
use crate::print::{Table, Tone};
use crate::show::explain::describe_location;
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::LookUpAddress;
use gslb_api::{LookupParams, LookupReply};
use gslb_model::document::input::Address;
use serde_json::json;
use std::net::IpAddr;
use std::path::PathBuf;

/// Show the location of an IP address, according to the cluster or to a GeoIP database.
#[derive(Debug, Args)]
#[command(after_help = "\
To see the answer that a client at this address gets, run `gslbctl explain NAME --client ADDRESS`.

Examples:
  gslbctl geo lookup 203.0.113.7 2001:db8::1
  gslbctl geo lookup 203.0.113.7 --places GeoLite2-City.mmdb")]
pub struct Lookup {
    /// The IP addresses. For a prefix, the first address is used.
    #[arg(required = true, value_name = "ADDRESS", value_parser = address)]
    addresses: Vec<IpAddr>,
    /// Use this GeoIP database instead of the cluster's; repeatable.
    #[arg(long, value_name = "FILE")]
    places: Vec<PathBuf>,
}

fn address(text: &str) -> Result<IpAddr, &'static str> {
    let first = text.split('/').next().unwrap_or(text).trim().parse();
    first.map(|Address(ip)| ip).map_err(|_| "expected an address, such as 203.0.113.7")
}

impl Lookup {
    pub(super) async fn run(self, session: &Session) -> Result<()> {
        let mut found: Vec<LookupReply> = Vec::new();
        if self.places.is_empty() {
            let client = session.client()?;
            for address in self.addresses {
                found.push(client.get_with(LookUpAddress, &LookupParams { address }).await?);
            }
        } else {
            let table = place_table(&self.places)?;
            found.extend(self.addresses.into_iter().map(|address| {
                let ((place, prefix), data) =
                    (table.place_of(address), table.edition().label.clone());
                LookupReply { address, place: place.clone(), prefix, declared: None, data }
            }));
        }
        session.output.show(&json!({ "addresses": found }), |o| {
            let mut table = Table::new(&["ADDRESS", "LOCATION", "PREFIX"]).at_most(usize::MAX);
            for entry in &found {
                let declared = entry.declared.map(|prefix| format!(", by [[places]] {prefix}"));
                let place = describe_location(&entry.place) + &declared.unwrap_or_default();
                table.row(&[&entry.address, &place, &entry.prefix]);
            }
            o.table(&table);
            found
                .iter()
                .take(1)
                .for_each(|entry| o.paragraph(Tone::Faint, &format!("GeoIP data: {}", entry.data)));
        })
    }
}
