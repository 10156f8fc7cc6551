//! The positions of regions and of unusual traffic flows on the world map.
//!
//! Coordinates are tenths of a degree from 180° west and 90° north. The page draws a plain map from them. `map.js` adds
//! groups and labels, because their layout depends on the size of the screen and on the font.

use super::figures::rate;
use crate::console::pages::clients::country_name;
use geo::Country;
use gslb_api::{HealthState, StatusReply, TrafficFlow, TrafficReply};
use std::collections::BTreeMap;

/// Maximum number of arcs. The least severe arcs with the fewest queries are omitted.
const ARCS_MAX: usize = 40;
/// The rerouted fraction of a flow below which the flow counts as usual.
const MOVED_MIN: f64 = 0.01;
/// The fraction of queries whose countries the map must show. A few distant clients do not widen the view.
const CLIENTS_SHOWN: f64 = 0.9;

#[derive(Clone, Copy)]
pub(in crate::console) struct Position {
    pub(in crate::console) x: f64,
    pub(in crate::console) y: f64,
    pub(in crate::console) area: Area,
}

impl Position {
    fn new(lat: f64, lon: f64) -> Self {
        let (x, y) = ((lon + 180.0) * 10.0, (90.0 - lat) * 10.0);
        Self { x: x.round(), y: y.round(), area: Area::at(lat, lon) }
    }

    /// Returns the position of a region, or `None` if the region declares no location.
    pub(in crate::console) fn of_region(traffic: &TrafficReply, id: &str) -> Option<Self> {
        let region = traffic.regions.iter().find(|region| region.region.as_str() == id)?;
        Some(Self::new(region.lat?, region.lon?))
    }

    fn of_country(code: &str) -> Option<Self> {
        let centre = code.parse::<Country>().ok()?.centre()?;
        Some(Self::new(centre.lat(), centre.lon()))
    }
}

/// Returns the positions of the busiest countries, which together send `CLIENTS_SHOWN` of the located queries.
pub(in crate::console) fn main_clients(flows: &[TrafficFlow]) -> Vec<Position> {
    let mut by_country: BTreeMap<&str, f64> = BTreeMap::new();
    for flow in flows {
        *by_country.entry(&flow.country).or_default() += flow.queries;
    }
    let locate = |(code, queries)| Some((Position::of_country(code)?, queries));
    let mut countries: Vec<(Position, f64)> = by_country.into_iter().filter_map(locate).collect();
    countries.sort_by(|a, b| b.1.total_cmp(&a.1));
    let mut missing = CLIENTS_SHOWN * countries.iter().map(|(_, queries)| queries).sum::<f64>();
    let needed = countries.into_iter().map_while(|(position, queries)| {
        let is_needed = missing > 0.0;
        missing -= queries;
        is_needed.then_some(position)
    });
    needed.collect()
}

/// A part of the world. The borders are straight lines, because they only arrange the list of regions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::console) enum Area {
    Europe,
    NorthAmerica,
    SouthAmerica,
    AfricaAndMiddleEast,
    Asia,
    Oceania,
    Unlocated,
}

impl Area {
    fn at(lat: f64, lon: f64) -> Self {
        match (lat, lon) {
            (..-9.0, 110.0..) | (..7.0, ..-120.0) => Self::Oceania,
            (13.0.., ..-30.0) | (7.0.., ..-77.5) => Self::NorthAmerica,
            (_, ..-30.0) => Self::SouthAmerica,
            (37.0.., ..60.0) => Self::Europe,
            (_, ..60.0) => Self::AfricaAndMiddleEast,
            _ => Self::Asia,
        }
    }

    pub(in crate::console) fn name(self) -> &'static str {
        match self {
            Self::Europe => "Europe",
            Self::NorthAmerica => "North America",
            Self::SouthAmerica => "South America",
            Self::AfricaAndMiddleEast => "Africa, Middle East",
            Self::Asia => "Asia",
            Self::Oceania => "Oceania",
            Self::Unlocated => "No location",
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum FlowKind {
    Usual,
    Moved,
    ToFailing,
}

/// The clients of one country that are sent to one region.
pub(in crate::console) struct Flow<'t> {
    pub(in crate::console) traffic: &'t TrafficFlow,
    pub(in crate::console) from: Position,
    pub(in crate::console) to: Position,
    pub(in crate::console) width: f64,
    kind: FlowKind,
    queries: f64,
}

impl Flow<'_> {
    pub(in crate::console) fn class(&self) -> &'static str {
        match self.kind {
            FlowKind::Usual => "usual",
            FlowKind::Moved => "moved",
            FlowKind::ToFailing => "dead",
        }
    }

    pub(in crate::console) fn title(&self) -> String {
        let TrafficFlow { country, region, .. } = self.traffic;
        format!("{} to {region}: {} queries/s", country_name(country), rate(self.queries))
    }
}

/// Returns the unusual flows and all flows to the `selected` regions, in drawing order.
pub(in crate::console) fn flows<'t>(
    status: &StatusReply,
    traffic: &'t TrafficReply,
    selected: &[&str],
) -> Vec<Flow<'t>> {
    let failing = status.regions.iter().filter(|region| region.state == HealthState::Failing);
    let failing: Vec<&str> = failing.map(|region| region.id.as_str()).collect();
    let largest = traffic.flows.first().map_or(1.0, |flow| flow.queries);
    let flow = |flow: &'t TrafficFlow| {
        let (kind, queries) = match flow.region.as_str() {
            region if failing.contains(&region) => (FlowKind::ToFailing, flow.queries),
            _ if flow.away > MOVED_MIN * flow.queries => (FlowKind::Moved, flow.away),
            region if selected.contains(&region) => (FlowKind::Usual, flow.queries),
            _ => return None,
        };
        Some(Flow {
            traffic: flow,
            from: Position::of_country(&flow.country)?,
            to: Position::of_region(traffic, flow.region.as_str())?,
            width: (1.0 + 2.0 * (queries / largest).sqrt()).round(),
            kind,
            queries,
        })
    };
    let mut flows: Vec<Flow<'t>> = traffic.flows.iter().filter_map(flow).collect();
    flows.sort_by(|a, b| b.kind.cmp(&a.kind).then(b.queries.total_cmp(&a.queries)));
    flows.truncate(ARCS_MAX);
    flows.sort_by_key(|flow| (flow.kind, &flow.traffic.country, &flow.traffic.region));
    flows
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client_areas(flows: &[(&str, &str, f64)]) -> Vec<Area> {
        let flow = |&(country, region, queries): &(&str, &str, f64)| TrafficFlow {
            country: country.to_owned(),
            region: region.parse().unwrap(),
            queries,
            away: 0.0,
        };
        main_clients(&Vec::from_iter(flows.iter().map(flow))).iter().map(|at| at.area).collect()
    }

    #[test]
    fn distant_clients_widen_the_view_only_above_a_tenth_of_the_located_queries() {
        let with_japan = |queries| {
            client_areas(&[
                ("--", "fra", 500.0),
                ("DE", "fra", 45.0),
                ("DE", "ams", 45.0),
                ("JP", "fra", queries),
            ])
        };
        assert_eq!(with_japan(10.0), [Area::Europe]);
        assert_eq!(with_japan(11.0), [Area::Europe, Area::Asia]);
        assert!(client_areas(&[("DE", "fra", 0.0)]).is_empty());
    }
}
