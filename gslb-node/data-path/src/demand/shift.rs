//! Compares the distribution of queries over regions before and after a change.

use crate::outlook::{Shares, share_of};
use geo::Country;
use gslb_api::RegionLoad;
use gslb_model::{DnsName, RegionId};
use std::collections::BTreeMap;

/// The effect of a change on the measured queries.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Shift {
    /// Total steered queries per second.
    pub queries: f64,
    /// The load of each region before and after the change. Regions that get no queries are absent.
    pub regions: BTreeMap<RegionId, RegionLoad>,
    /// Queries per second that move to another region.
    pub moved: f64,
}

#[derive(Clone, Debug, Default)]
pub struct Shifts {
    pub all: Shift,
    /// The effect on the queries for `names`.
    pub touched: Shift,
    /// The names with clients that move.
    pub names: Vec<DnsName>,
}

impl Shift {
    /// Adds `rate` queries per second, with their region shares `before` and `after` the change. Returns the rate that
    /// moves.
    pub(super) fn count(&mut self, rate: f64, before: &Shares, after: &Shares) -> f64 {
        self.queries += rate;
        // Count all queries that a region loses as moved, even if no other region takes them.
        let mut moved = 0.0;
        for (region, share) in before.iter() {
            self.load(region).now += rate * share;
            let lost = rate * (share - share_of(after, region));
            moved += if lost > 1e-9 * rate { lost } else { 0.0 };
        }
        for (region, share) in after.iter() {
            self.load(region).after += rate * share;
        }
        self.moved += moved;
        moved
    }

    pub(super) fn add(&mut self, other: &Self) {
        self.queries += other.queries;
        self.moved += other.moved;
        for (region, RegionLoad { now, after }) in &other.regions {
            let sum = self.load(region);
            (sum.now, sum.after) = (sum.now + now, sum.after + after);
        }
    }

    fn load(&mut self, region: &RegionId) -> &mut RegionLoad {
        self.regions.entry(region.clone()).or_default()
    }
}

/// Returns the code under which reports list the clients of a country, or `--` if the country is unknown.
pub(super) fn country_code(country: Option<Country>) -> String {
    country.map_or_else(|| "--".to_owned(), |country| country.to_string())
}
