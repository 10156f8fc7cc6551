//! Example clients that together cover the rules of a name, and the ranks that its filters give for such a client.

use super::shape::{Member, Shape};
use crate::clients::Clients;
use crate::cloud;
use crate::draft::{Filter, GeoRule, Site};
use geo::distance::{biased_km, km};
use geo::{Point, Selector};
use std::collections::{BTreeSet, HashMap, HashSet};

/// Maximum number of combinations of locations, networks and coordinates. With more, one of these varies at a time.
const COMBINATIONS_MAX: usize = 512;

/// The rank of a group that no matching rule lists.
pub(super) const UNLISTED: u32 = u32::MAX;

#[derive(Clone, Debug, Default)]
pub(super) struct Client {
    /// The selectors that match the client, narrowest first.
    locations: Vec<Selector>,
    /// The identities of the client lists of the matching `subnet` and `asn` rules.
    lists: Vec<usize>,
    point: Option<Point>,
}

impl Client {
    /// Returns the rank of each member under one filter, or `None` if the filter does not rank. Lower is better.
    pub(super) fn ranks(&self, filter: &Filter, members: &[Member]) -> Option<Vec<u32>> {
        let mut listed: HashMap<&str, u32> = HashMap::new();
        let tiers: Vec<&Vec<String>> = match filter {
            Filter::Geo(rules) => {
                for (location, level) in
                    self.locations.iter().zip(0..self.locations.len() as u32).rev()
                {
                    let own = rules.iter().filter(|rule| rule.location == *location);
                    listed.extend(
                        own.flat_map(GeoRule::positions)
                            .map(|(group, at)| (group, level << 16 | at)),
                    );
                }
                Vec::new()
            }
            Filter::Subnet(rules) => {
                let own = rules.iter().filter(|rule| self.lists.contains(&rule.clients.identity()));
                own.flat_map(|rule| &rule.regions).collect()
            }
            Filter::Asn(rules) => {
                let own = rules.iter().filter(|rule| self.lists.contains(&rule.clients.identity()));
                own.map(|rule| &rule.regions).collect()
            }
            Filter::Failover(tiers) => tiers.iter().map(|tier| &tier.regions).collect(),
            Filter::Proximity | Filter::Latency => {
                return Some(self.by_distance(members.iter().map(|member| member.place)));
            }
            Filter::WeightsByClient(_) | Filter::Weighted | Filter::Sticky | Filter::All => {
                return None;
            }
        };
        for (tier, rank) in tiers.into_iter().zip(0..) {
            for group in tier {
                listed.entry(group).or_insert(rank);
            }
        }
        Some(
            members
                .iter()
                .map(|member| listed.get(&*member.group).copied().unwrap_or(UNLISTED))
                .collect(),
        )
    }

    fn by_distance(&self, places: impl Iterator<Item = Site>) -> Vec<u32> {
        let distance = |place: Site| match (self.point, place.location) {
            (Some(here), Some(there)) => biased_km(km(here, there), place.bias),
            (Some(_), None) => u32::MAX,
            (None, _) => 0,
        };
        let distances: Vec<u32> = places.map(distance).collect();
        let sorted: Vec<u32> =
            distances.iter().copied().collect::<BTreeSet<_>>().into_iter().collect();
        distances.iter().map(|own| sorted.partition_point(|other| other < own) as u32).collect()
    }
}

/// Generates example clients. The rules that networks match are computed once for each set of client lists, which the
/// caller must keep alive.
#[derive(Default)]
pub(super) struct Examples {
    matches: HashMap<Vec<Vec<usize>>, BTreeSet<Vec<usize>>>,
}

impl Examples {
    pub(super) fn clients(&mut self, shape: &Shape) -> Vec<Client> {
        let distinct = |clients: Vec<Client>, is_relevant: fn(&Filter) -> bool| {
            let mut seen = HashSet::new();
            let ranks = |client: &Client| -> Vec<_> {
                let filters = shape.filters.iter().filter(|filter| is_relevant(filter));
                let at_home = client.by_distance(shape.members.iter().map(|m| m.home.place));
                filters.filter_map(|f| client.ranks(f, &shape.members)).chain([at_home]).collect()
            };
            clients.into_iter().filter(|client| seen.insert(ranks(client))).collect::<Vec<_>>()
        };
        let is_subnet: fn(&Filter) -> bool = |filter| matches!(filter, Filter::Subnet(_));
        let is_asn: fn(&Filter) -> bool = |filter| matches!(filter, Filter::Asn(_));
        let dimensions = [
            distinct(locations(shape), |f| matches!(f, Filter::Geo(_))),
            distinct(self.networks(shape, is_subnet), is_subnet),
            distinct(self.networks(shape, is_asn), is_asn),
            distinct(points(shape), Filter::needs_locations),
        ];
        let count = dimensions.iter().fold(1_usize, |count, all| count.saturating_mul(all.len()));
        let mut clients = vec![Client { locations: vec![Selector::Anywhere], ..Client::default() }];
        for dimension in &dimensions {
            let bases = if count > COMBINATIONS_MAX { 1 } else { clients.len() };
            let more = clients.iter().take(bases).flat_map(|base| {
                dimension.iter().skip(1).map(move |other| Client {
                    locations: if other.locations.is_empty() { base } else { other }
                        .locations
                        .clone(),
                    lists: [base.lists.as_slice(), &other.lists].concat(),
                    point: other.point.or(base.point),
                })
            });
            let more: Vec<Client> = more.collect();
            clients.extend(more);
        }
        clients
    }

    fn networks(&mut self, shape: &Shape, is_relevant: fn(&Filter) -> bool) -> Vec<Client> {
        let filters = || shape.filters.iter().filter(|filter| is_relevant(filter));
        let key = filters().map(Filter::list_identities).collect();
        let matches = self.matches.entry(key).or_insert_with(|| {
            let tables: Vec<HashMap<Clients, usize>> = filters().map(lists_by_client).collect();
            let matching = |clients: &Clients| {
                let narrowest = |table: &HashMap<Clients, usize>| {
                    clients.ancestors().find_map(|wider| table.get(&wider).copied())
                };
                tables.iter().filter_map(narrowest).collect()
            };
            tables.iter().flat_map(HashMap::keys).map(matching).chain([Vec::new()]).collect()
        });
        // Sort by the positions of the rules, because the identities differ from run to run.
        let all: Vec<usize> = filters().flat_map(Filter::list_identities).collect();
        let positions: HashMap<usize, usize> = all.into_iter().zip(0..).collect();
        let mut matches: Vec<&Vec<usize>> = matches.iter().collect();
        matches.sort_by_cached_key(|lists| {
            lists.iter().map(|id| positions.get(id)).collect::<Vec<_>>()
        });
        matches
            .into_iter()
            .map(|lists| Client { lists: lists.clone(), ..Client::default() })
            .collect()
    }
}

fn lists_by_client(filter: &Filter) -> HashMap<Clients, usize> {
    let mut table = HashMap::new();
    match filter {
        Filter::Subnet(rules) => rules.iter().for_each(|rule| {
            table.extend(
                rule.clients.iter().map(|p| (Clients::Network(*p), rule.clients.identity())),
            );
        }),
        Filter::Asn(rules) => rules.iter().for_each(|rule| {
            table.extend(rule.clients.iter().map(|n| (Clients::Asn(*n), rule.clients.identity())));
        }),
        _ => {}
    }
    table
}

/// Returns one client for each location that a rule names, starting with an unknown location.
fn locations(shape: &Shape) -> Vec<Client> {
    let rules = shape.filters.iter().flat_map(|filter| match filter {
        Filter::Geo(rules) => rules.as_slice(),
        _ => &[],
    });
    let named: BTreeSet<&Selector> = rules.map(|rule| &rule.location).collect();
    let client = |selector: &Selector| {
        let own = Clients::Location(selector.clone());
        let locations = own.ancestors().filter_map(|clients| match clients {
            Clients::Location(selector) => Some(selector),
            Clients::Asn(_) | Clients::Network(_) => None,
        });
        Client { locations: locations.collect(), ..Client::default() }
    };
    [&Selector::Anywhere].into_iter().chain(named).map(client).collect()
}

/// Returns a client without coordinates, and one at each server. If a server's location differs from that of its site,
/// adds clients around the world.
fn points(shape: &Shape) -> Vec<Client> {
    let places = shape.members.iter().map(|member| member.place).filter(|p| !p.is_placeholder());
    let mut points: BTreeSet<Point> = places.filter_map(|place| place.location).collect();
    if shape.members.iter().any(|member| member.place != member.home.place) {
        points.extend(cloud::all().iter().map(|region| region.location));
    }
    let points = [None].into_iter().chain(points.into_iter().map(Some));
    points.map(|point| Client { point, ..Client::default() }).collect()
}
