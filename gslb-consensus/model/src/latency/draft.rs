//! Builds the table of measured RTTs.

use super::by_clients::{Clients, Row};
use super::measured::{Extra, Measured};
use super::reading::{Reading, median, wider_than};
use crate::id::RegionId;
use crate::limits::MEASURED_ROWS_MAX;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Minimum number of connections for a client group's measurements to be used.
const ENOUGH: u32 = 10;
/// An existing row is kept if it is based on more than this many times as many connections as the new measurements.
const FEWER: u32 = 10;
/// Weight of the enclosing client group in an estimate, as a number of connections.
const WIDER: i64 = 5;
/// How long a row is kept after its last measurement, in hours.
pub(super) const KEPT_H: u32 = 24;
/// Smaller RTT changes are ignored. The threshold is the larger of an absolute value, in tenths of a ms, and a
/// percentage of the RTT.
const SLACK_TENTHS: u32 = 30;
const SLACK_PERCENT: u32 = 5;

/// The readings of one client group for one region.
#[derive(Default)]
pub(super) struct Group {
    pub(super) wider: Option<Clients>,
    pub(super) readings: Vec<Reading>,
}

pub(super) struct Draft<'b> {
    named: &'b [RegionId],
    before: &'b Measured,
    /// The current time, in hours since the Unix epoch.
    hour: u32,
    rows: BTreeMap<(Clients, u8), Extra>,
    /// Client group and region pairs that have enough measurements to decide whether they need a row.
    decided: BTreeSet<(Clients, u8)>,
}

impl<'b> Draft<'b> {
    pub(super) fn new(named: &'b [RegionId], before: &'b Measured, hour: u32) -> Self {
        Self { named, before, hour, rows: BTreeMap::new(), decided: BTreeSet::new() }
    }

    /// Returns whether an existing row is recent enough to be kept without new measurements.
    fn stands(&self, old: &Extra) -> bool {
        old.hour + KEPT_H > self.hour
    }

    pub(super) fn add(&mut self, clients: Clients, region: u8, group: &mut Group) {
        let connections: u64 = group.readings.iter().map(|of| u64::from(of.connections)).sum();
        let connections = u32::try_from(connections).unwrap_or(u32::MAX);
        let old = self.old(clients, region);
        // After a restart, nodes have few measurements, so keep the existing row if it is based on many more.
        if let Some(old) = old.filter(|of| self.stands(of) && connections < of.connections / FEWER)
        {
            self.rows.insert((clients, region), old);
            return;
        }
        let Some(median) = median(&mut group.readings).filter(|_| connections >= ENOUGH) else {
            return;
        };
        let wider = self.in_force(group.wider, region);
        let drawn = |wider: i32| {
            let sum = i64::from(median.extra) * i64::from(connections) + i64::from(wider) * WIDER;
            (sum / (i64::from(connections) + WIDER)) as i32
        };
        let new = wider.map_or(median.extra, drawn);
        let slack = (median.tenths * SLACK_PERCENT / 100).max(SLACK_TENTHS);
        let old = old.map(|of| i32::from(of.tenths));
        let extra = old.filter(|old| old.abs_diff(new) <= slack).unwrap_or(new);
        self.decided.insert((clients, region));
        // Hysteresis: an existing row is dropped only when it is clearly redundant.
        let least = if old.is_some() { slack / 2 } else { slack };
        if wider.is_none_or(|wider| wider.abs_diff(extra) > least) {
            let tenths = extra.clamp(i16::MIN.into(), i16::MAX.into()) as i16;
            let hour = group.readings.iter().map(|of| of.hour).max().unwrap_or(0);
            self.rows.insert((clients, region), Extra { tenths, connections, hour });
        }
    }

    /// Returns the extra RTT that the current rows give a client group, falling back to the enclosing group.
    fn in_force(&self, clients: Option<Clients>, region: u8) -> Option<i32> {
        let clients = clients?;
        let own = self.rows.get(&(clients, region)).map(|of| i32::from(of.tenths));
        own.or_else(|| self.in_force(wider_than(clients), region))
    }

    fn old(&self, clients: Clients, region: u8) -> Option<Extra> {
        let before = &self.before.extra;
        let number = before.number(self.named.get(usize::from(region))?)?;
        let mut rows = before.rows_of(clients);
        rows.find(|row| usize::from(row.region) == number).map(|row| row.value)
    }

    /// Keeps recent rows that have no new measurements, because the reporter may have restarted.
    pub(super) fn keep_old(&mut self) {
        for row in self.before.extra.rows() {
            let id = self.before.extra.regions().get(usize::from(row.region));
            let Some(Ok(number)) = id.map(|id| self.named.binary_search(id)) else { continue };
            let by = (row.clients, number as u8);
            if self.stands(&row.value) && !self.decided.contains(&by) {
                self.rows.insert(by, row.value);
            }
        }
    }

    pub(super) fn finish(self) -> Vec<Row<Extra>> {
        let row = |((clients, region), value)| Row { clients, region, value };
        let mut rows: Vec<Row<Extra>> = self.rows.into_iter().map(row).collect();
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
