//! The `proximity` filter: prefers the nearest regions by great-circle distance, adjusted by each region's bias.

use super::client::Client;
use super::{Kind, KindInfo, by_cost};
use crate::id::RegionId;
use crate::traffic::region::{PerRegion, Region};
use geo::Place;
use geo::distance::{biased_km, km, km_to_each};
use std::iter::repeat_n;

pub(super) struct Proximity;

/// Number of nearest regions that distinguish client classes.
pub(super) const RANKS: u8 = 4;

impl Kind for Proximity {
    fn info(&self) -> KindInfo {
        KindInfo { keyword: "proximity", depends_on_location: true, needs_locations: true }
    }

    fn write(&self, _: &mut String) {}

    fn regions(&self) -> Vec<&RegionId> {
        Vec::new()
    }

    fn ranks(&self, regions: &[&Region], client: &Client<'_>) -> Option<PerRegion<u8>> {
        Some(by_distance(regions, client.place))
    }

    fn reason(&self, region: &Region, client: &Client<'_>) -> Option<String> {
        let client_location = client.place;
        let Some(here) = client_location.location else {
            return Some("the client's position is unknown: all tie".to_owned());
        };
        let Some(there) = region.location else {
            return Some("no declared location: counts as farthest".to_owned());
        };
        let distance = km(here, there);
        let radius = match client_location.radius_km {
            0 => String::new(),
            radius => format!(", known to {radius} km"),
        };
        Some(match region.bias {
            0 => format!("{distance} km{radius}"),
            bias => {
                let as_km = biased_km(distance, bias);
                format!("{distance} km, counts as {as_km} km with bias {bias}{radius}")
            }
        })
    }
}

/// Ranks regions by their distance from the client, adjusted by each region's bias. All regions are tied if the client
/// has no coordinates.
///
/// The GeoIP data is too imprecise to order regions at similar distances. A region therefore shares a rank with that
/// rank's nearest region if their distances differ by less than the accuracy radius of the client's location.
fn by_distance(regions: &[&Region], client_location: &Place) -> PerRegion<u8> {
    let Some(here) = client_location.location else {
        return repeat_n(0, regions.len()).collect();
    };
    let mut distances: PerRegion<u32> = PerRegion::new();
    let all = km_to_each(here, regions.iter().map(|region| region.location.unwrap_or(here)));
    for (region, km) in regions.iter().zip(all) {
        distances.push(region.location.map_or(u32::MAX, |_| biased_km(km, region.bias)));
    }
    let is_tied = |first, km| km == first || km - first < u32::from(client_location.radius_km);
    by_cost::ranks(&distances, is_tied)
}

#[cfg(test)]
mod tests {
    use super::*;
    use geo::Point;

    fn region(id: &str, lat: f64, lon: f64, bias: i8) -> Region {
        Region { bias, ..Region::new(id.parse().unwrap(), Point::from_degrees(lat, lon)) }
    }

    fn world() -> [Region; 3] {
        [
            region("fra", 50.11, 8.68, 0),
            region("iad", 39.04, -77.49, 0),
            region("nrt", 35.68, 139.69, 0),
        ]
    }

    fn client_at(lat: f64, lon: f64, radius_km: u16) -> Place {
        Place { location: Point::from_degrees(lat, lon), radius_km, ..Place::default() }
    }

    #[test]
    fn nearest_first_and_unknown_location_ties() {
        let world = world();
        let regions: Vec<&Region> = world.iter().collect();
        assert_eq!(by_distance(&regions, &client_at(48.85, 2.35, 10))[..], [0, 1, 2]);
        assert_eq!(by_distance(&regions, &Place::default())[..], [0, 0, 0]);
    }

    #[test]
    fn regions_within_accuracy_radius_are_tied() {
        let near = [region("ams", 52.37, 4.89, 0), region("fra", 50.11, 8.68, 0)];
        let regions: Vec<&Region> = near.iter().collect();
        assert_eq!(by_distance(&regions, &client_at(52.0, 5.0, 20))[..], [0, 1]);
        assert_eq!(by_distance(&regions, &client_at(52.0, 5.0, 500))[..], [0, 0]);
    }

    #[test]
    fn bias_makes_a_region_nearer() {
        let near = [region("ams", 52.37, 4.89, 0), region("fra", 50.11, 8.68, 99)];
        let regions: Vec<&Region> = near.iter().collect();
        assert_eq!(by_distance(&regions, &client_at(52.0, 5.0, 0))[..], [1, 0]);
    }

    #[test]
    fn all_regions_are_ranked() {
        let many: Vec<Region> =
            (0..8).map(|i| region(&format!("r{i}"), 0.0, f64::from(i) * 10.0, 0)).collect();
        let regions: Vec<&Region> = many.iter().collect();
        assert_eq!(by_distance(&regions, &client_at(0.0, 0.0, 0))[..], [0, 1, 2, 3, 4, 5, 6, 7]);
    }
}
