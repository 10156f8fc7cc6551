//! The `latency` filter: prefers the regions with the lowest RTT. The RTT comes from the operator's table, else from
//! measurements by load balancers, else from the distance.
//!
//! ```text
//! table: CSV --[read]--> rows by clients and region --+
//! measured, see `crate::latency` ---------------------+--> RTT per region --> ranks (similar RTTs tie)
//! distance to the region --> estimate ----------------+
//! ```

mod columns;
mod headings;
mod read;
mod separators;

use super::client::Client;
use super::{Kind, KindInfo, by_cost};
use crate::document::Sources;
use crate::document::input::Fields;
use crate::error::Fault;
use crate::id::RegionId;
use crate::latency::{ByClients, Clients, Estimate, is_equal, typical_rtt_tenths};
use crate::limits::EXPLORE_MAX;
use crate::traffic::region::{PerRegion, Region};
use geo::distance::{biased_km, km_to_each};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::fmt::Write as _;

/// Number of RTT groups that distinguish client classes, which are the groups of clients with the same ranking. Each
/// additional rank multiplies the number of classes.
pub(super) const RANKS: u8 = 2;

/// A region gets some answers for the purpose of measuring its RTT only if that RTT is within this margin of the best
/// RTT. The unit is tenths of a ms.
const EXPLORE_MARGIN_TENTHS: u32 = 500;

const EXPLORE_DEFAULT: u8 = 1;

/// Settings of the `latency` filter, which ranks regions by RTT.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Latency {
    /// RTTs provided by the operator, in tenths of a ms.
    table: ByClients<u16>,
    /// Percentage of answers that go to a region other than the fastest, so that the RTT to that region is measured.
    pub explore: u8,
}

impl Default for Latency {
    fn default() -> Self {
        Self { table: ByClients::default(), explore: EXPLORE_DEFAULT }
    }
}

/// The RTT from a client to a region, in tenths of a ms, and the source of that value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RoundTrip {
    /// An RTT from the most specific row of the operator's table that matches the client.
    Table(u32, Clients),
    /// An RTT based on measurements, and the typical RTT for the distance, if known.
    Measured(Estimate, Option<u32>),
    /// An RTT estimated from the distance, and that distance in km.
    Distance(u32, u32),
    Unknown,
}

impl RoundTrip {
    fn tenths(self) -> u32 {
        match self {
            Self::Table(tenths, _) | Self::Distance(tenths, _) => tenths,
            Self::Measured(estimate, _) => estimate.tenths,
            Self::Unknown => u32::MAX,
        }
    }
}

pub(super) fn read(fields: &Fields<'_, '_>, sources: Sources<'_>) -> Latency {
    let max = EXPLORE_MAX.into();
    let explore = fields.number("explore", 0, max, EXPLORE_DEFAULT.into()) as u8;
    Latency { table: read_table(fields, sources), explore }
}

fn read_table(fields: &Fields<'_, '_>, sources: Sources<'_>) -> ByClients<u16> {
    let (file, table) = (fields.text("file"), fields.text("table"));
    let (bytes, file) = match (file, table) {
        (Some(file), None) => match sources(file) {
            Ok(bytes) => (Cow::Owned(bytes), Some(file)),
            Err(error) => {
                fields.error("file", format!("{file}: {error}"));
                return ByClients::default();
            }
        },
        (None, Some(table)) => (Cow::Borrowed(table.as_bytes()), None),
        (None, None) => return ByClients::default(),
        (Some(_), Some(_)) => {
            fields.error("file", "a latency filter has either a `file` or a `table`");
            return ByClients::default();
        }
    };
    let locate = |mut diagnostic: Fault| {
        diagnostic.path = fields.path("table");
        match file {
            Some(file) => diagnostic.file = Some(file.to_owned()),
            None => {
                diagnostic.file = fields.file();
                diagnostic.line =
                    diagnostic.line.and_then(|line| fields.line_within("table", line));
            }
        }
        diagnostic
    };
    let (table, notes) = read::read(&bytes).unwrap_or_else(|errors| {
        errors.0.into_iter().for_each(|error| fields.nested_error(locate(error)));
        Default::default()
    });
    notes.into_iter().for_each(|note| fields.nested_note(locate(note)));
    table
}

impl Latency {
    /// Returns the client prefixes that appear in the RTT table.
    pub(crate) fn prefixes(&self) -> impl Iterator<Item = geo::Prefix> {
        self.table.prefixes()
    }

    /// Calls `each` with the RTT from a client to each region.
    fn round_trips(&self, regions: &[&Region], client: &Client<'_>, each: impl FnMut(RoundTrip)) {
        let table = self.table.matching_rows(client);
        let measured = client.measured.map(|measured| measured.for_client(client));
        let mut distances = client.place.location.map(|here| {
            km_to_each(here, regions.iter().map(move |region| region.location.unwrap_or(here)))
        });
        let round_trip = |region: &&Region| {
            let km =
                distances.as_mut().and_then(Iterator::next).filter(|_| region.location.is_some());
            let row =
                self.table.region_index(&region.id).and_then(|at| table.get(at).copied().flatten());
            if let Some(row) = row {
                return RoundTrip::Table(row.value.into(), row.clients);
            }

            let typical = km.map(typical_rtt_tenths);
            match (measured.as_ref().and_then(|known| known.round_trip(region, typical)), km) {
                (Some(estimate), _) => RoundTrip::Measured(estimate, typical),
                (None, Some(km)) => {
                    RoundTrip::Distance(typical_rtt_tenths(biased_km(km, region.bias)), km)
                }
                (None, None) => RoundTrip::Unknown,
            }
        };
        regions.iter().map(round_trip).for_each(each);
    }

    pub(super) fn explores(&self, client: &Client<'_>) -> bool {
        self.explore > 0 && client.measured.is_some_and(|measured| !measured.reporting.is_empty())
    }

    /// Returns the rank of each region, and whether it should get some answers so that its RTT is measured. A region
    /// qualifies if its RTT is close to the best RTT and its load balancers report measurements.
    pub(super) fn explored(
        &self,
        regions: &[&Region],
        client: &Client<'_>,
    ) -> Option<PerRegion<(u8, bool)>> {
        let measured = client.measured.filter(|_| self.explores(client))?;
        // Judge each region by the lower of its measured RTT and the typical RTT for its distance. A nearby but
        // congested region then keeps being measured. Otherwise it would get no clients, and the end of the congestion
        // would go unnoticed.
        let best_case = |rtt: &RoundTrip| match rtt {
            RoundTrip::Measured(estimate, typical) => {
                estimate.tenths.min(typical.unwrap_or(u32::MAX))
            }
            known => known.tenths(),
        };
        let (mut all, mut rtts) = (PerRegion::new(), PerRegion::new());
        self.round_trips(regions, client, |rtt| {
            rtts.push(rtt.tenths());
            all.push(best_case(&rtt));
        });
        let best = rtts.iter().copied().min().unwrap_or(u32::MAX);
        let is_near = |tenths: u32| {
            tenths != u32::MAX && tenths.saturating_sub(best) <= EXPLORE_MARGIN_TENTHS
        };
        let is_worth = |(region, tenths): (&&Region, &u32)| {
            is_near(*tenths) && measured.reporting.contains(&region.id)
        };
        let ranks = by_cost::ranks(&rtts, is_equal);
        Some(ranks.iter().copied().zip(regions.iter().zip(&all).map(is_worth)).collect())
    }

    fn write_table(&self, out: &mut String) {
        if self.table.is_empty() {
            return;
        }
        out.push_str("table = '''\nclients,region,ms\n");
        for row in self.table.rows() {
            let Some(region) = self.table.regions().get(usize::from(row.region)) else { continue };
            let _ = write!(out, "{},{region},{}", row.clients, row.value / 10);
            let _ = match row.value % 10 {
                0 => writeln!(out),
                tenth => writeln!(out, ".{tenth}"),
            };
        }
        out.push_str("'''\n");
    }
}

impl Kind for Latency {
    fn info(&self) -> KindInfo {
        KindInfo { keyword: "latency", depends_on_location: true, needs_locations: true }
    }

    fn write(&self, out: &mut String) {
        if self.explore != EXPLORE_DEFAULT {
            let _ = writeln!(out, "explore = {}", self.explore);
        }
        self.write_table(out);
    }

    fn regions(&self) -> Vec<&RegionId> {
        self.table.regions().iter().collect()
    }

    fn ranks(&self, regions: &[&Region], client: &Client<'_>) -> Option<PerRegion<u8>> {
        let mut tenths = PerRegion::new();
        self.round_trips(regions, client, |rtt| tenths.push(rtt.tenths()));
        Some(by_cost::ranks(&tenths, is_equal))
    }

    fn reason(&self, region: &Region, client: &Client<'_>) -> Option<String> {
        let ms = |tenths: u32| f64::from(tenths) / 10.0;
        let mut rtt = RoundTrip::Unknown;
        self.round_trips(&[region], client, |found| rtt = found);
        Some(match rtt {
            RoundTrip::Table(tenths, clients) => format!("{} ms (table: {clients})", ms(tenths)),
            RoundTrip::Measured(Estimate { tenths, clients, connections: 0 }, _) => format!(
                "about {:.0} ms (estimated from the distance and what {clients} needs to other regions)",
                ms(tenths)
            ),
            RoundTrip::Measured(Estimate { tenths, clients, connections }, _) => {
                let about = if matches!(clients, Clients::Prefix(_)) { "" } else { "about " };
                format!(
                    "{about}{:.0} ms ({connections} connections of {clients} since yesterday)",
                    ms(tenths)
                )
            }
            RoundTrip::Distance(tenths, km) => {
                format!("about {:.0} ms (estimated from {km} km)", ms(tenths))
            }
            RoundTrip::Unknown => "unknown: neither the table nor a location says it".to_owned(),
        })
    }
}

#[cfg(test)]
mod tests;
