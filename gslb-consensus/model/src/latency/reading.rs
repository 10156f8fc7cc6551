//! Readings. A reading is the amount by which the RTT from one client network to one region exceeds the typical RTT for
//! the distance.

use super::by_clients::Clients;
use geo::{Country, Prefix};
use std::collections::HashMap;

/// Maximum weight of one client network in a weighted median of RTTs, as a number of connections.
const NETWORK_WEIGHT_MAX: u32 = 200;
/// Number of iterations for separating a client network's access link delay from the path delay to a region. Each
/// iteration estimates the path delays and then the access link delays.
const ROUNDS: usize = 3;

#[derive(Clone, Copy, Debug)]
pub(super) struct Reading {
    pub(super) network: Prefix,
    /// The network's country. `None` if the network has no location, in which case it belongs to no larger group.
    pub(super) country: Option<Country>,
    pub(super) asn: Option<u32>,
    /// The index of the region.
    pub(super) region: u8,
    /// The RTT in excess of the typical RTT, in tenths of a ms.
    pub(super) extra: i32,
    /// The total RTT, in tenths of a ms.
    pub(super) tenths: u32,
    pub(super) connections: u32,
    pub(super) hour: u32,
}

impl Reading {
    fn weight(&self) -> u64 {
        self.connections.min(NETWORK_WEIGHT_MAX).into()
    }

    /// Returns the client groups that this reading belongs to, least specific first, each with its enclosing group.
    pub(super) fn groups(&self) -> impl Iterator<Item = (Clients, Option<Clients>)> + use<> {
        let country = self.country.map(Clients::Country);
        let in_network = self.country.zip(self.asn);
        let in_network = in_network.map(|(country, asn)| Clients::NetworkIn(asn, country));
        let own = (Clients::Prefix(self.network), in_network.or(country));
        let wide = [country, in_network].into_iter().flatten();
        wide.map(|clients| (clients, wider_than(clients))).chain([own])
    }
}

pub(super) fn wider_than(clients: Clients) -> Option<Clients> {
    match clients {
        Clients::NetworkIn(_, country) => Some(Clients::Country(country)),
        _ => None,
    }
}

/// Subtracts each client network's access link delay from its readings. This delay is the extra RTT that the network
/// has to all regions, compared with the rest of its country. It is the same for every region, so it does not help to
/// compare regions.
pub(super) fn subtract_access_delay(readings: &mut [Reading]) {
    let mut access_delays: HashMap<Prefix, i32> = HashMap::new();
    for _ in 0..ROUNDS {
        let mut paths: HashMap<(Country, u8), Vec<(i32, u64)>> = HashMap::new();
        for reading in readings.iter() {
            let Some(country) = reading.country else { continue };
            let access_delay = access_delays.get(&reading.network).copied().unwrap_or(0);
            paths
                .entry((country, reading.region))
                .or_default()
                .push((reading.extra - access_delay, reading.weight()));
        }
        let paths: HashMap<_, i32> =
            paths.into_iter().map(|(key, mut all)| (key, weighted_median(&mut all))).collect();
        let mut rest: HashMap<Prefix, Vec<(i32, u64)>> = HashMap::new();
        for reading in readings.iter() {
            let path = reading.country.and_then(|country| paths.get(&(country, reading.region)));
            let Some(path) = path else { continue };
            rest.entry(reading.network).or_default().push((reading.extra - path, reading.weight()));
        }
        access_delays = rest
            .into_iter()
            .map(|(network, mut all)| (network, weighted_median(&mut all)))
            .collect();
    }
    for reading in readings {
        reading.extra -= access_delays.get(&reading.network).copied().unwrap_or(0);
    }
}

/// Returns the weighted median, or 0 for an empty slice.
fn weighted_median(all: &mut [(i32, u64)]) -> i32 {
    all.sort_unstable();
    let (sum, mut below) = (all.iter().map(|(_, weight)| weight).sum::<u64>(), 0);
    let middle = all.iter().find(|(_, weight)| {
        below += weight;
        below * 2 >= sum
    });
    middle.map_or(0, |(value, _)| *value)
}

/// Returns the median reading, ordered by the RTT in excess of the typical RTT and weighted by connections.
pub(super) fn median(readings: &mut [Reading]) -> Option<Reading> {
    readings.sort_unstable_by_key(|reading| (reading.extra, reading.tenths));
    let (all, mut below) = (readings.iter().map(Reading::weight).sum::<u64>(), 0);
    let middle = readings.iter().find(|reading| {
        below += reading.weight();
        below * 2 >= all
    });
    middle.copied()
}
