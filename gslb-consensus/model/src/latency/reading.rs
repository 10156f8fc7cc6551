//! The latency of one client network to one region, above what the distance explains.

use super::by_clients::Clients;
use geo::{Country, Prefix};
use std::collections::HashMap;

/// Most connections that one client network counts for in a group.
const VOICE: u32 = 200;
/// How often lines and paths are told apart anew, each time by the other.
const ROUNDS: usize = 3;

#[derive(Clone, Copy, Debug)]
pub(super) struct Reading {
    pub(super) network: Prefix,
    /// None: it has no location, and stands for itself alone.
    pub(super) country: Option<Country>,
    pub(super) asn: Option<u32>,
    /// The number of the region.
    pub(super) region: u8,
    /// Tenths of a ms.
    pub(super) extra: i32,
    /// The whole round trip.
    pub(super) tenths: u32,
    pub(super) connections: u32,
    pub(super) hour: u32,
}

impl Reading {
    fn voice(&self) -> u64 {
        self.connections.min(VOICE).into()
    }

    /// The groups that it counts in, the widest first, each with the next wider one.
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

/// Takes off what a network needs more than others of its country to every region: that is its access line, which says
/// nothing of the way to one region.
pub(super) fn take_off_lines(readings: &mut [Reading]) {
    let mut lines: HashMap<Prefix, i32> = HashMap::new();
    for _ in 0..ROUNDS {
        let mut paths: HashMap<(Country, u8), Vec<(i32, u64)>> = HashMap::new();
        for of in readings.iter() {
            let Some(country) = of.country else { continue };
            let line = lines.get(&of.network).copied().unwrap_or(0);
            paths.entry((country, of.region)).or_default().push((of.extra - line, of.voice()));
        }
        let paths: HashMap<_, i32> =
            paths.into_iter().map(|(by, mut all)| (by, middle(&mut all))).collect();
        let mut rest: HashMap<Prefix, Vec<(i32, u64)>> = HashMap::new();
        for of in readings.iter() {
            let path = of.country.and_then(|country| paths.get(&(country, of.region)));
            let Some(path) = path else { continue };
            rest.entry(of.network).or_default().push((of.extra - path, of.voice()));
        }
        lines = rest.into_iter().map(|(network, mut all)| (network, middle(&mut all))).collect();
    }
    for of in readings {
        of.extra -= lines.get(&of.network).copied().unwrap_or(0);
    }
}

/// The weighted median; 0 of nothing.
fn middle(all: &mut [(i32, u64)]) -> i32 {
    all.sort_unstable();
    let (sum, mut below) = (all.iter().map(|(_, weight)| weight).sum::<u64>(), 0);
    let middle = all.iter().find(|(_, weight)| {
        below += weight;
        below * 2 >= sum
    });
    middle.map_or(0, |(value, _)| *value)
}

/// The middle one by what it takes longer than usual.
pub(super) fn median(readings: &mut [Reading]) -> Option<Reading> {
    readings.sort_unstable_by_key(|of| (of.extra, of.tenths));
    let (all, mut below) = (readings.iter().map(Reading::voice).sum::<u64>(), 0);
    let middle = readings.iter().find(|of| {
        below += of.voice();
        below * 2 >= all
    });
    middle.copied()
}
