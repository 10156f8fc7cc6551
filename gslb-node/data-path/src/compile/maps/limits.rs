//! Limits on the class tables that are built for individual region sets. The limits are constants and do not depend on
//! measured time, so they have the same effect on every node.

use super::needed::RegionSetUse;
use crate::steer::Ranks;
use geo::PlaceTable;
use gslb_model::Filter;
use serde::{Deserialize, Serialize};

/// Maximum total number of decision table rows for all region sets that have a class table. A single health change may
/// recompute all these rows.
pub(super) const ROWS_MAX: u16 = 32_768;

/// The compiler stops building class tables once this many have turned out too large.
const MISSES_MAX: usize = 2;

/// Estimated work per client location. `DISTANCE_WORK` is for ranking one region by distance or RTT, and `RULES_WORK`
/// is for applying any other filter. One unit of work is a visit to one address range of the GeoIP database.
const DISTANCE_WORK: usize = 4;
const RULES_WORK: usize = 16;

/// In a GeoIP database with more locations than this, each address range counts as more work. In such a database (a
/// city database, for example), each range causes a cache miss and is not merged with its neighbour in the class table.
const CACHED_LOCATIONS: usize = 65_536;
const UNCACHED_RANGE_WORK: usize = 6;

#[derive(Clone, Copy, Debug)]
pub(in crate::compile) struct TableLimits {
    pub(in crate::compile) tables: usize,
    pub(in crate::compile) bytes: usize,
    pub(in crate::compile) rows: usize,
    /// Limit on the CPU work for building the class tables. One unit of work is a visit to one address range of the
    /// GeoIP database.
    pub(in crate::compile) work: usize,
}

impl Default for TableLimits {
    fn default() -> Self {
        Self { tables: 64, bytes: 256 << 20, rows: ROWS_MAX.into(), work: 96_000_000 }
    }
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Size {
    /// Size of the table that maps addresses to classes, in bytes.
    pub(super) bytes: usize,
    pub(super) classes: usize,
}

impl Size {
    pub(super) const TOO_LARGE: Self = Self { bytes: usize::MAX, classes: usize::MAX };

    /// Returns a size that the table of a region set is unlikely to exceed.
    pub(super) fn guess(set: &RegionSetUse, geoip: &PlaceTable) -> Self {
        let (v4, v6) = geoip.ranges();
        let bytes = 16 * v4 + 24 * v6 + 64 * set.networks;
        Self { bytes, classes: geoip.places().len() + set.networks }
    }
}

/// The budget that remains for further class tables.
pub(super) struct Budget {
    left: TableLimits,
    misses: usize,
    is_first: bool,
}

impl Budget {
    pub(super) fn new(left: TableLimits) -> Self {
        Self { left, misses: 0, is_first: true }
    }

    /// Returns whether the table of a region set may be built, and charges its work to the budget. The first table is
    /// exempt from the work limit.
    pub(super) fn admit(&mut self, set: &RegionSetUse, geoip: &PlaceTable) -> bool {
        if self.left.tables == 0 || self.misses == MISSES_MAX {
            return false;
        }
        let work = |filter: &Filter| match filter {
            // The latency filter costs double, because it also looks up RTTs.
            Filter::Latency(_) => 2 * DISTANCE_WORK * set.classifier.regions().len(),
            Filter::Proximity => DISTANCE_WORK * set.classifier.regions().len(),
            _ => RULES_WORK,
        };
        let (v4, v6) = geoip.ranges();
        let clients = geoip.places().len() + set.networks;
        let range_work =
            if geoip.places().len() > CACHED_LOCATIONS { UNCACHED_RANGE_WORK } else { 1 };
        let work =
            (v4 + v6) * range_work + clients * set.classifier.filters().map(work).sum::<usize>();
        if work > self.left.work && !self.is_first {
            return false;
        }
        (self.left.work, self.is_first) = (self.left.work.saturating_sub(work), false);
        true
    }

    /// Charges the size of a table to the budget if it fits, and returns whether it fits.
    pub(super) fn take(&mut self, size: Size, set: &RegionSetUse) -> bool {
        let rows = size.classes.saturating_mul(set.decision_tables);
        let rank_rows = set.classifier.filters().count() + 1;
        let class_bytes = size_of::<Ranks>()
            + rank_rows * (size_of::<Vec<u8>>() + set.classifier.regions().len());
        let bytes = size.bytes.saturating_add(size.classes.saturating_mul(class_bytes));
        let left = self.left.bytes.checked_sub(bytes).zip(self.left.rows.checked_sub(rows));
        match left {
            Some((bytes, rows)) => {
                self.left = TableLimits { tables: self.left.tables - 1, bytes, rows, ..self.left };
            }
            None => self.misses += 1,
        }
        left.is_some()
    }
}
