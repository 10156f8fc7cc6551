//! The world map that shows which regions the clients are sent to.
//!
//! Land and arcs scale with the page. Region markers and labels are positioned in percent and keep their size.

use super::figures::rate;
use super::mark::Mark;
use crate::console::pages::clients::country_name;
use geo::Country;
use gslb_api::{HealthState, RegionStatus, StatusReply, TrafficReply};
use std::collections::BTreeMap;

/// The visible part of the map (left, top, width, height), in tenths of a degree from 180° west and 90° north. It omits
/// most of the polar seas.
const VIEW: [f64; 4] = [430.0, 140.0, 2_900.0, 1_160.0];
/// Maximum number of arcs. The arcs with the fewest queries are omitted.
const ARCS_MAX: usize = 40;
/// Regions to the right of this position, in percent of the width, have their label on the left.
const LABEL_FLIP_PERCENT: f64 = 86.0;

/// The clients of one country that are sent to one region.
pub(in crate::console) struct Flow {
    pub(in crate::console) path: String,
    pub(in crate::console) width: String,
    /// The CSS class: empty normally, `moved` if the region is not the clients' usual region, or `dead` if the region
    /// is failing.
    pub(in crate::console) class: &'static str,
    pub(in crate::console) title: String,
    /// The clients' country code, such as `DE`.
    pub(in crate::console) country: String,
    /// The clients' position on the map, in percent.
    pub(in crate::console) from: [String; 2],
}

pub(in crate::console) struct Spot {
    pub(in crate::console) id: String,
    pub(in crate::console) at: [String; 2],
    pub(in crate::console) radius: String,
    /// The horizontal offset of the label, in rem. Negative if the label is on the left.
    pub(in crate::console) label: String,
    pub(in crate::console) anchor: &'static str,
    pub(in crate::console) mark: Mark,
    pub(in crate::console) note: String,
}

pub(in crate::console) struct Map {
    /// The DNS name that gets the most queries.
    pub(in crate::console) name: String,
    pub(in crate::console) flows: Vec<Flow>,
    pub(in crate::console) spots: Vec<Spot>,
}

/// Projects a latitude and longitude to coordinates on the whole map.
fn project(lat: f64, lon: f64) -> [f64; 2] {
    [(lon + 180.0) * 10.0, (90.0 - lat) * 10.0]
}

/// Converts map coordinates to percentages of the visible area.
fn to_view_percent([x, y]: [f64; 2]) -> [f64; 2] {
    let [left, top, width, height] = VIEW;
    [100.0 * (x - left) / width, 100.0 * (y - top) / height]
}

fn percents(at: [f64; 2]) -> [String; 2] {
    to_view_percent(at).map(|part| format!("{part:.2}"))
}

impl Map {
    /// Builds the map. Returns `None` if no region has a location.
    pub(in crate::console) fn new(status: &StatusReply, traffic: &TrafficReply) -> Option<Self> {
        let located = traffic
            .regions
            .iter()
            .filter_map(|region| Some((region.region.as_str(), project(region.lat?, region.lon?))));
        let positions: BTreeMap<&str, [f64; 2]> = located.collect();
        let regions = status.regions.iter();
        let spots: Vec<Spot> = regions
            .filter_map(|region| Some(spot(region, *positions.get(region.id.as_str())?)))
            .collect();
        let largest = traffic.flows.first().map_or(1.0, |flow| flow.queries);
        let failing = status.regions.iter().filter(|region| region.state == HealthState::Failing);
        let failing: Vec<&str> = failing.map(|region| region.id.as_str()).collect();
        let flow = |flow: &gslb_api::TrafficFlow| {
            let country: Country = flow.country.parse().ok()?;
            let centre = country.centre()?;
            let from = project(centre.lat(), centre.lon());
            let to = *positions.get(flow.region.as_str())?;
            let (country, queries) = (country_name(&flow.country), rate(flow.queries));
            Some(Flow {
                path: arc(from, to),
                width: format!("{:.1}", 1.0 + 4.0 * (flow.queries / largest).sqrt()),
                class: match () {
                    () if failing.contains(&flow.region.as_str()) => "dead",
                    () if flow.away * 2.0 > flow.queries => "moved",
                    () => "",
                },
                title: format!("{country} to {}: {queries} queries/s", flow.region),
                country: flow.country.clone(),
                from: percents(from),
            })
        };
        // Draw moved and failing flows last, so that they are on top.
        let mut flows: Vec<Flow> = traffic.flows.iter().filter_map(flow).take(ARCS_MAX).collect();
        flows.sort_by_key(|flow| !flow.class.is_empty());
        let name = traffic.busiest_name.clone().unwrap_or_default();
        (!spots.is_empty()).then_some(Self { name, flows, spots })
    }
}

/// Returns the SVG path of an arc between two points that bends north.
fn arc([x1, y1]: [f64; 2], [x2, y2]: [f64; 2]) -> String {
    let length = (x2 - x1).hypot(y2 - y1);
    let (x, y) = (f64::midpoint(x1, x2), f64::midpoint(y1, y2) - 0.2 * length);
    format!("M{x1:.0},{y1:.0}Q{x:.0},{y:.0} {x2:.0},{y2:.0}")
}

fn spot(region: &RegionStatus, at: [f64; 2]) -> Spot {
    let share = region.share_percent.unwrap_or(0.0) / 100.0;
    let radius = 0.5 + 0.9 * share.max(0.0).sqrt();
    let is_right = to_view_percent(at)[0] > LABEL_FLIP_PERCENT;
    let gap = radius + 0.35;
    let (label, anchor) = if is_right { (-gap, "end") } else { (gap, "start") };
    let is_up = region.state == HealthState::Up;
    let note = match region.used_percent.filter(|_| is_up) {
        Some(used) => format!("{used:.0} % of capacity"),
        None if is_up => format!("{:.0} %", 100.0 * share),
        None if region.state == HealthState::Failing => "fails, kept in answers".to_owned(),
        None => region.state.to_string(),
    };
    let mark = match region.used_percent {
        Some(used) if is_up && super::bar::is_nearly_full(used) => Mark::Warn,
        _ => Mark::of(region.state),
    };
    Spot {
        id: region.id.clone(),
        at: percents(at),
        radius: format!("{radius:.2}"),
        label: format!("{label:.2}"),
        anchor,
        mark,
        note,
    }
}
