//! A generated pool with one steered name, and its conditions at run time. Regions and places are referred to by index.

pub(super) use crate::wire::Family;
use gslb_tools::random::{Random, one_in, pick};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// A location of clients. All places and regions are on the equator, so distance is proportional to longitude.
pub(super) struct Place {
    /// The IPv4 prefix and the IPv6 prefix.
    pub prefixes: [&'static str; 2],
    pub continent: &'static str,
    pub country: &'static str,
    pub longitude: u8,
}

/// The places, wider prefixes first. The last place lies within the first, which limits the ECS scopes there.
pub(super) const PLACES: [Place; 4] = [
    Place { prefixes: ["20.0.0.0/8", "2a00::/16"], continent: "EU", country: "DE", longitude: 7 },
    Place { prefixes: ["21.0.0.0/8", "2a01::/16"], continent: "EU", country: "FR", longitude: 47 },
    Place { prefixes: ["22.0.0.0/8", "2a02::/16"], continent: "NA", country: "US", longitude: 87 },
    Place {
        prefixes: ["20.64.0.0/10", "2a00:4000::/18"],
        continent: "AS",
        country: "JP",
        longitude: 127,
    },
];

/// Prefixes of clients without a known location.
pub(super) const UNKNOWN: [&str; 2] = ["23.0.0.0/8", "2a03::/16"];

/// The addresses of `all_down = "fallback"`.
pub(super) const FALLBACK: [&str; 2] = ["203.0.113.1", "2001:db8:ffff::1"];

#[derive(Debug)]
pub(super) struct Scenario {
    pub regions: Vec<Region>,
    pub endpoints: Vec<Endpoint>,
    pub policy: Policy,
    pub has_pool_weights: bool,
    pub partial_weight: bool,
    /// Whether `min_healthy` is 50 % instead of one endpoint.
    pub needs_half: bool,
    /// Whether the steered name is the zone apex and all endpoints are host names.
    pub is_apex: bool,
    /// Whether other names use up the class tables, so that the regions are ranked for each query.
    pub is_ranked: bool,
    pub is_signed: bool,
}

#[derive(Debug)]
pub(super) struct Region {
    pub longitude: u8,
    pub weight: u16,
    pub pool_weight: u16,
    pub runtime_weight: Option<u16>,
    pub is_drained: bool,
}

#[derive(Debug)]
pub(super) struct Endpoint {
    pub region: usize,
    pub weight: u16,
    pub is_host_name: bool,
    pub addresses: Vec<IpAddr>,
    /// The addresses behind the host name that fail their probes. At least one address is not in this set.
    pub dead: BTreeSet<IpAddr>,
    pub is_healthy: bool,
    /// Whether the endpoint fails some of its probes while it is up.
    pub is_degraded: bool,
    pub is_drained: bool,
    /// The percentage of the servers behind the endpoint that are up.
    pub servers: u8,
}

#[derive(Debug)]
pub(super) struct Policy {
    /// The fenced clients, and the regions that they may get.
    pub fence: Option<(Clients, Vec<usize>)>,
    pub rankings: Vec<Ranking>,
    pub draw: Draw,
    pub max_answers: usize,
    pub all_down: AllDown,
}

/// The clients that a rule matches, narrowest first. The index is that of a place in the country or continent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Clients {
    Country(usize),
    Continent(usize),
    Anywhere,
}

#[derive(Debug)]
pub(super) enum Ranking {
    Geo(Vec<GeoRule>),
    Proximity,
    /// The RTT in ms to each region: one row for each place, and a last row for all other clients.
    Latency(Vec<Vec<u32>>),
    /// Tiers of regions, best first.
    Failover(Vec<Vec<usize>>),
}

#[derive(Debug)]
pub(super) struct GeoRule {
    pub clients: Clients,
    pub regions: Vec<usize>,
    pub is_order: bool,
}

/// The last filter of a policy.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Draw {
    Implicit,
    Weighted,
    /// `weighted`, with a rule that gives the clients of one place their own weight for each region.
    WeightedFor(usize, Vec<u16>),
    Sticky,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AllDown {
    All,
    Fallback,
    Nodata,
    Servfail,
}

/// Returns `count` different numbers below `limit`, in random order.
fn distinct(random: &mut Random, count: usize, limit: usize) -> Vec<usize> {
    let mut left: Vec<usize> = (0..limit).collect();
    (0..count).map(|_| left.swap_remove(random.below(left.len()))).collect()
}

/// Returns at least one of the numbers below `limit`, in random order.
fn some_of(random: &mut Random, limit: usize) -> Vec<usize> {
    let count = 1 + random.below(limit);
    distinct(random, count, limit)
}

pub(super) fn endpoint_weight(random: &mut Random) -> u16 {
    pick(random, &[100, 100, 100, 199, 30, 1, 0])
}

/// Returns an address that belongs to one endpoint. Even numbers give IPv4 addresses.
fn address(endpoint: usize, number: usize) -> IpAddr {
    let text = match number % 2 {
        0 => format!("198.18.{endpoint}.{}", number + 1),
        _ => format!("2001:db8:{endpoint}::{number}"),
    };
    text.parse().unwrap()
}

/// Returns the sorted addresses of an endpoint's host name.
pub(super) fn host_addresses(random: &mut Random, endpoint: usize) -> Vec<IpAddr> {
    let numbers = some_of(random, 6).into_iter();
    let mut addresses: Vec<IpAddr> = numbers.map(|number| address(endpoint, number)).collect();
    addresses.sort();
    addresses
}

impl Scenario {
    pub(super) fn generate(random: &mut Random) -> Self {
        let (count, is_apex) = (2 + random.below(4), one_in(random, 5));
        let slots = distinct(random, count, 8).into_iter();
        let regions = slots.map(|slot| Region {
            longitude: 20 * slot as u8,
            weight: pick(random, &[100, 100, 100, 100, 30, 3, 0]),
            pool_weight: pick(random, &[1, 2, 3, 10]),
            runtime_weight: None,
            is_drained: false,
        });
        let regions = regions.collect();
        // The first two endpoints have one address of each family, so the name always has both record types.
        let mut homes = vec![0, 0];
        for region in 1..count {
            homes.extend(vec![region; 1 + random.below(4)]);
        }
        let endpoints = homes.into_iter().enumerate().map(|(index, region)| {
            let is_host_name = is_apex || (index >= 2 && one_in(random, 3));
            let number = if index < 2 { index } else { pick(random, &[0, 0, 1]) };
            let addresses = match is_host_name {
                true => host_addresses(random, index),
                false => vec![address(index, number)],
            };
            Endpoint {
                region,
                weight: endpoint_weight(random),
                is_host_name,
                addresses,
                dead: BTreeSet::new(),
                is_healthy: true,
                is_degraded: false,
                is_drained: false,
                servers: 100,
            }
        });
        Self {
            regions,
            endpoints: endpoints.collect(),
            policy: Policy::generate(random, count, is_apex),
            has_pool_weights: one_in(random, 4),
            partial_weight: one_in(random, 2),
            needs_half: one_in(random, 4),
            is_apex,
            is_ranked: one_in(random, 3),
            is_signed: one_in(random, 2),
        }
    }

    /// Returns the endpoint that has an address, or `None` for a fallback address.
    pub(super) fn endpoint_with(&self, address: IpAddr) -> Option<&Endpoint> {
        self.endpoints.iter().find(|endpoint| endpoint.addresses.contains(&address))
    }
}

impl Policy {
    pub(super) fn generate(random: &mut Random, regions: usize, is_apex: bool) -> Self {
        let place = random.below(PLACES.len());
        let fenced = pick(random, &[Clients::Country(place), Clients::Continent(place)]);
        let fence = one_in(random, 3).then(|| (fenced, some_of(random, regions)));
        let count = pick(random, &[0, 1, 1, 1, 2, 2]);
        let kinds = distinct(random, count, 4).into_iter();
        let rankings = kinds.map(|kind| Ranking::generate(random, kind, regions)).collect();
        let draw = match random.below(6) {
            0 => Draw::Implicit,
            1 | 2 => Draw::Weighted,
            3 => {
                let weights = (0..regions).map(|_| pick(random, &[1, 5, 20])).collect();
                Draw::WeightedFor(random.below(PLACES.len()), weights)
            }
            _ => Draw::Sticky,
        };
        let max_answers = if draw == Draw::Sticky { 1 } else { pick(random, &[1, 1, 2, 3, 8]) };
        // Fallback addresses need a pool with addresses.
        let fallback = if is_apex { AllDown::All } else { AllDown::Fallback };
        let all_down = pick(random, &[AllDown::All, fallback, AllDown::Nodata, AllDown::Servfail]);
        Self { fence, rankings, draw, max_answers, all_down }
    }
}

impl Ranking {
    fn generate(random: &mut Random, kind: usize, regions: usize) -> Self {
        match kind {
            0 => {
                let all = [
                    Clients::Country(0),
                    Clients::Country(3),
                    Clients::Continent(0),
                    Clients::Continent(2),
                    Clients::Anywhere,
                ];
                let rules = some_of(random, all.len()).into_iter().map(|at| GeoRule {
                    clients: all[at],
                    regions: some_of(random, regions),
                    is_order: one_in(random, 2),
                });
                Self::Geo(rules.collect())
            }
            1 => Self::Proximity,
            2 => {
                let rtts = [20, 25, 60, 100, 110, 200, 300];
                let row = |_| (0..regions).map(|_| pick(random, &rtts)).collect();
                Self::Latency((0..=PLACES.len()).map(row).collect())
            }
            _ => {
                let size = 1 + random.below(2);
                Self::Failover(some_of(random, regions).chunks(size).map(Vec::from).collect())
            }
        }
    }
}
