//! The list of all regions: a table with charts for a few regions, and a grid for many.
//!
//! The order depends only on the traffic file, so a region keeps its position when its health or load changes.

use crate::console::filter::Filter;
use crate::console::widgets::bar;
use crate::console::widgets::condition::Condition;
use crate::console::widgets::figures::rate;
use crate::console::widgets::load::{Loads, Peak, Strip};
use crate::console::widgets::map::{Area, Position};
use gslb_api::{StatusReply, TrafficReply};
use std::collections::BTreeMap;

/// Maximum number of regions that are shown as a table.
const TABLE_ROWS_MAX: usize = 8;

pub(super) struct Regions<'s> {
    pub(super) all: Vec<Row<'s>>,
}

pub(super) struct Row<'s> {
    pub(super) condition: Condition<'s>,
    pub(super) position: Option<Position>,
    pub(super) is_match: bool,
    /// The load chart of the last day. `None` until there is enough data.
    pub(super) strip: Option<Strip>,
    /// The region's peak hour, if the peak needs attention.
    pub(super) peak: Option<Peak>,
}

impl<'s> Regions<'s> {
    pub(super) fn new(
        status: &'s StatusReply,
        traffic: Option<&TrafficReply>,
        filter: &Filter,
    ) -> Self {
        let row = |condition: Condition<'s>| Row {
            position: traffic.and_then(|all| Position::of_region(all, &condition.region.id)),
            is_match: condition.matches_with_endpoints(filter, status),
            condition,
            strip: None,
            peak: None,
        };
        Self { all: status.regions.iter().map(Condition::of).map(row).collect() }
    }

    pub(super) fn matching(&self) -> impl Iterator<Item = &Row<'s>> {
        self.all.iter().filter(|row| row.is_match)
    }

    pub(super) fn matching_ids(&self) -> Vec<&'s str> {
        self.matching().map(|row| row.condition.region.id.as_str()).collect()
    }

    pub(super) fn is_table(&self) -> bool {
        self.matching().count() <= TABLE_ROWS_MAX
    }

    pub(super) fn has_capacities(&self) -> bool {
        self.all.iter().any(|row| row.capacity().is_some())
    }

    pub(super) fn has_history(&self) -> bool {
        self.matching().any(|row| row.strip.is_some())
    }

    pub(super) fn has_map(&self) -> bool {
        self.all.iter().any(|row| row.position.is_some())
    }

    pub(super) fn by_area(&self) -> BTreeMap<Area, Vec<&Row<'s>>> {
        let mut areas: BTreeMap<Area, Vec<_>> = BTreeMap::new();
        for row in self.matching() {
            areas.entry(row.position.map_or(Area::Unlocated, |at| at.area)).or_default().push(row);
        }
        areas
    }

    pub(super) fn add_history(&mut self, loads: &Loads, now_ms: u64) {
        for row in self.all.iter_mut().filter(|row| row.is_match) {
            let (id, queries) = (&row.condition.region.id, row.condition.region.answers_per_second);
            row.strip = loads.strip(id, queries);
            row.peak = loads.peak(id, queries, now_ms).filter(|peak| peak.tone != "none");
        }
    }
}

impl Row<'_> {
    /// Formats the utilization, or the query rate if the region declares no capacity.
    pub(super) fn load(&self) -> String {
        match self.condition.region.used_percent {
            Some(used) => format!("{used:.0} %"),
            None => format!("{}/s", rate(self.condition.region.answers_per_second)),
        }
    }

    pub(super) fn capacity(&self) -> Option<String> {
        self.condition.region.capacity.map(|capacity| rate(f64::from(capacity)))
    }

    pub(super) fn bar_width(&self) -> Option<String> {
        self.condition.region.used_percent.map(|used| bar::width(used.round()))
    }

    pub(super) fn tone(&self) -> &'static str {
        bar::tone(self.condition.region.used_percent)
    }
}
