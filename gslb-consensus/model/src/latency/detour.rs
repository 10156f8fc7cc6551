//! Finds clients for which the fastest region is not the nearest region.

use super::estimate::Samples;
use super::measured::{Detour, Measured};
use super::{is_equal, typical_rtt_tenths};
use crate::filter::Client;
use crate::id::RegionId;
use crate::traffic::region::Region;
use geo::distance::km;
use geo::{Place, Prefix};
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

/// Maximum number of detours that are reported.
const DETOURS_MAX: usize = 20;

/// Returns the cases in which the fastest region differs from the nearest, considering only regions that report
/// measurements.
pub(super) fn detours(samples: &Samples<'_>, measured: &Measured) -> Vec<Detour> {
    let regions = measured.reporting.iter().filter_map(|id| samples.regions.get(id));
    let regions: Vec<&Region> = regions.map(AsRef::as_ref).collect();
    let mut networks: HashMap<Prefix, (&Place, u64)> = HashMap::new();
    for (sample, location) in &samples.located {
        let (_, connections) = networks.entry(sample.network).or_insert((location, 0));
        *connections += u64::from(sample.connections);
    }
    let total: u64 = networks.values().map(|(_, connections)| connections).sum();
    let mut sums: BTreeMap<_, (u64, u64)> = BTreeMap::new();
    for (network, (location, connections)) in networks {
        let client = Client { network: Some(network), ..location.into() };
        let rtts = measured.for_client(&client);
        let paths = regions.iter().filter_map(|region| {
            let typical = typical_rtt_tenths(km(location.location?, region.location?));
            Some((region, typical, rtts.round_trip(region, Some(typical))?.tenths))
        });
        let paths: Vec<(&&Region, u32, u32)> = paths.collect();
        let nearest = paths.iter().min_by_key(|(_, typical, _)| typical);
        let fastest = paths.iter().min_by_key(|(_, _, tenths)| tenths);
        let Some(((nearest, _, slow), (fastest, _, fast))) = nearest.zip(fastest) else { continue };
        if !is_equal(*fast, *slow) {
            let key = (location.country, &nearest.id, &fastest.id);
            let (count, gain) = sums.entry(key).or_default();
            *count += connections;
            *gain += connections * u64::from(slow - fast);
        }
    }
    let mut sums: Vec<_> = sums.into_iter().collect();
    sums.sort_by_key(|(_, (_, gain))| Reverse(*gain));
    let detour = |((country, nearest, fastest), (count, gain)): (_, (u64, u64))| {
        let (nearest, fastest): (&RegionId, &RegionId) = (nearest, fastest);
        Detour {
            country,
            nearest: nearest.clone(),
            fastest: fastest.clone(),
            gain_tenths: u16::try_from(gain / count.max(1)).unwrap_or(u16::MAX),
            per_mille: (count * 1_000 / total.max(1)) as u16,
        }
    };
    sums.into_iter().take(DETOURS_MAX).map(detour).collect()
}
