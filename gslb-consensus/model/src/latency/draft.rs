//! Builds the table of measured RTTs.

use super::by_clients::{Clients, Row};
use super::measured::{ExtraRtt, Measured};
use super::reading::{Reading, median, wider_than};
use crate::id::RegionId;
use crate::limits::MEASURED_ROWS_MAX;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Minimum number of connections for a client group's measurements to be used.
const CONNECTIONS_MIN: u32 = 10;
/// New measurements do not replace a recent row of the RTT table if that row is based on more than this many times as
/// many connections.
const OLD_ROW_FACTOR: u32 = 10;
/// The RTT of a client group, such as a prefix, is averaged with the RTT of its enclosing group, such as the country.
/// In that average, the enclosing group counts as this many connections.
const WIDER_GROUP_WEIGHT: i64 = 5;
/// How long a row of the RTT table is kept after its last measurement, in hours.
pub(super) const ROW_LIFETIME_H: u32 = 24;
/// Threshold up to which a change in RTT is ignored. It is the larger of `SLACK_TENTHS`, in tenths of a ms, and
/// `SLACK_PERCENT` percent of the RTT.
const SLACK_TENTHS: u32 = 30;
const SLACK_PERCENT: u32 = 5;

/// The readings of one client group for one region.
#[derive(Default)]
pub(super) struct Group {
    pub(super) wider: Option<Clients>,
    pub(super) readings: Vec<Reading>,
}

pub(super) struct Draft<'b> {
    regions: &'b [RegionId],
    previous: &'b Measured,
    /// The current time, in hours since the Unix epoch.
    hour: u32,
    rows: BTreeMap<(Clients, u8), ExtraRtt>,
    /// The pairs of client group and region that had enough new measurements. Their rows from the previous RTT table
    /// are not copied into the new table.
    decided: BTreeSet<(Clients, u8)>,
}

impl<'b> Draft<'b> {
    pub(super) fn new(regions: &'b [RegionId], previous: &'b Measured, hour: u32) -> Self {
        Self { regions, previous, hour, rows: BTreeMap::new(), decided: BTreeSet::new() }
    }

    /// Returns whether an existing row is recent enough to be kept without new measurements.
    fn is_fresh(&self, old: &ExtraRtt) -> bool {
        old.hour + ROW_LIFETIME_H > self.hour
    }

    pub(super) fn add(&mut self, clients: Clients, region: u8, group: &mut Group) {
        let connections: u64 =
            group.readings.iter().map(|reading| u64::from(reading.connections)).sum();
        let connections = u32::try_from(connections).unwrap_or(u32::MAX);
        let old = self.old(clients, region);
        // Keep the existing row if it is based on many more connections than the new measurements. Nodes have few
        // measurements after a restart.
        if let Some(old) = old.filter(|extra| {
            self.is_fresh(extra) && connections < extra.connections / OLD_ROW_FACTOR
        }) {
            self.rows.insert((clients, region), old);
            return;
        }
        let Some(median) = median(&mut group.readings).filter(|_| connections >= CONNECTIONS_MIN)
        else {
            return;
        };
        let wider = self.effective_extra(group.wider, region);
        let blend = |wider: i32| {
            let sum = i64::from(median.extra) * i64::from(connections)
                + i64::from(wider) * WIDER_GROUP_WEIGHT;
            (sum / (i64::from(connections) + WIDER_GROUP_WEIGHT)) as i32
        };
        let new = wider.map_or(median.extra, blend);
        let slack = (median.tenths * SLACK_PERCENT / 100).max(SLACK_TENTHS);
        let old = old.map(|extra| i32::from(extra.tenths));
        let extra = old.filter(|old| old.abs_diff(new) <= slack).unwrap_or(new);
        self.decided.insert((clients, region));
        // Omit the row as redundant if its RTT is close to that of the enclosing client group. If the previous table
        // has the row, halve the threshold (hysteresis), so that the row is dropped only when clearly redundant.
        let threshold = if old.is_some() { slack / 2 } else { slack };
        if wider.is_none_or(|wider| wider.abs_diff(extra) > threshold) {
            let tenths = extra.clamp(i16::MIN.into(), i16::MAX.into()) as i16;
            let hour = group.readings.iter().map(|reading| reading.hour).max().unwrap_or(0);
            self.rows.insert((clients, region), ExtraRtt { tenths, connections, hour });
        }
    }

    /// Returns the amount by which a client group's RTT exceeds the typical RTT for the distance, according to the
    /// table rows built so far. A group without a row gets the value of its enclosing group.
    fn effective_extra(&self, clients: Option<Clients>, region: u8) -> Option<i32> {
        let clients = clients?;
        let own = self.rows.get(&(clients, region)).map(|extra| i32::from(extra.tenths));
        own.or_else(|| self.effective_extra(wider_than(clients), region))
    }

    fn old(&self, clients: Clients, region: u8) -> Option<ExtraRtt> {
        let previous_extra = &self.previous.extra;
        let number = previous_extra.region_index(self.regions.get(usize::from(region))?)?;
        let mut rows = previous_extra.rows_of(clients);
        rows.find(|row| usize::from(row.region) == number).map(|row| row.value)
    }

    /// Copies recent rows from the previous RTT table if they lack enough new measurements. The node that reported them
    /// may have restarted and lost its measurements.
    pub(super) fn keep_old(&mut self) {
        for row in self.previous.extra.rows() {
            let id = self.previous.extra.regions().get(usize::from(row.region));
            let Some(Ok(number)) = id.map(|id| self.regions.binary_search(id)) else { continue };
            let key = (row.clients, number as u8);
            if self.is_fresh(&row.value) && !self.decided.contains(&key) {
                self.rows.insert(key, row.value);
            }
        }
    }

    pub(super) fn finish(self) -> Vec<Row<ExtraRtt>> {
        let row = |((clients, region), value)| Row { clients, region, value };
        let mut rows: Vec<Row<ExtraRtt>> = self.rows.into_iter().map(row).collect();
        if rows.len() > MEASURED_ROWS_MAX {
            // Prefer country and AS rows over prefix rows, because they cover more clients.
            rows.sort_by_key(|row| {
                (matches!(row.clients, Clients::Prefix(_)), Reverse(row.value.connections))
            });
            rows.truncate(MEASURED_ROWS_MAX);
            rows.sort_unstable();
        }
        rows
    }
}
