//! Finds clients that are steered to a different region than they would be if everything were up.

use super::decider::{Decider, share_of};
use crate::compile::names_by_group;
use geo::{Place, Prefix, Selector};
use gslb_model::{Client, DnsName, Filter, Geo, GeoRule, Policy, Pool, RegionId};
use gslb_state::{RegionInPool, State};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Smallest change in a region's share of a client's answers that counts as a move.
const SHARE_CHANGE_MIN: f64 = 0.01;
/// Maximum number of rules of one kind per region for which a sample client is checked.
const RULE_LOCATIONS_MAX: usize = 8;

/// The clients of one region that are being steered to other regions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moved<'s> {
    pub region: &'s RegionId,
    /// The affected names. Never empty.
    pub names: Vec<&'s DnsName>,
    /// The regions that the clients get instead, largest share first.
    pub instead: Vec<RegionId>,
}

/// Returns the baseline of a state: everything is up, nothing is taken out of service, and the declared weights apply.
pub(super) fn baseline_state(state: &State) -> State {
    State {
        server_shares: Arc::clone(&state.server_shares),
        disputed: Arc::clone(&state.disputed),
        ..state.clone().with_traffic(State::default().traffic())
    }
}

/// Returns the clients that are steered away from their normal region, grouped by that region. The normal region is the
/// one that a client gets when everything is up and in service.
///
/// A region with a runtime weight of 0 counts as out of service. Any other runtime weight leaves the region in service.
pub fn moved(state: &State) -> Vec<Moved<'_>> {
    let baseline = baseline_state(state);
    let mut found: BTreeMap<&RegionId, (Vec<&DnsName>, BTreeMap<RegionId, f64>)> = BTreeMap::new();
    for (group, names) in names_by_group(&state.config) {
        let Some(pool) = state.config.pools.get(group.pool) else { continue };
        let short = reduced_regions(state, pool);
        if short.is_empty() {
            continue;
        }
        let deciders = [&baseline, state].map(|state| Decider::new(state, group));
        let [Some(mut baseline), Some(mut now)] = deciders else { continue };
        let policy = group.policy.and_then(|id| state.config.policies.get(id)).map(AsRef::as_ref);
        for region in short {
            let mut lost_at = |location: Place, network: Option<Prefix>| {
                let ranks = now.ranks(Client { network, ..Client::from(&location) });
                let (before, after) = (baseline.shares(&ranks), now.shares(&ranks));
                (share_of(&before, region) - share_of(&after, region) > SHARE_CHANGE_MIN)
                    .then_some((before, after))
            };
            let mut located = sample_locations(state, policy, region);
            let mut lost = Vec::from_iter(located.find_map(|place| lost_at(place, None)));
            let fenced = fenced_locations(state, policy, region).into_iter();
            lost.extend(fenced.filter_map(|place| lost_at(place, None)));
            for filter in policy.into_iter().flat_map(|policy| &policy.filters) {
                let mut networks = sample_networks(filter, region).into_iter();
                lost.extend(networks.find_map(|prefix| lost_at(Place::default(), Some(prefix))));
                let mut systems = sample_systems(filter, region).into_iter();
                lost.extend(systems.find_map(|place| lost_at(place, None)));
            }
            if lost.is_empty() {
                continue;
            }
            let (affected_names, instead) = found.entry(region).or_default();
            affected_names.extend(names.iter().map(|name| &name.name));
            for (before, after) in lost {
                for (other, part) in after.iter() {
                    let more = part - share_of(&before, other);
                    if more > SHARE_CHANGE_MIN {
                        *instead.entry(other.clone()).or_default() += more * names.len() as f64;
                    }
                }
            }
        }
    }
    let moved = found.into_iter().map(|(region, (names, instead))| {
        let mut instead: Vec<(RegionId, f64)> = instead.into_iter().collect();
        instead.sort_by(|a, b| b.1.total_cmp(&a.1));
        Moved { region, names, instead: instead.into_iter().map(|(region, _)| region).collect() }
    });
    moved.collect()
}

/// Returns the regions of a pool that are out of service or keep only part of their traffic.
fn reduced_regions<'s>(state: &State, pool: &'s Pool) -> Vec<&'s RegionId> {
    let declared = |region: &RegionId| {
        let own = || state.config.regions.get(region).map_or(0, |region| region.weight);
        pool.weights.get(region).copied().unwrap_or_else(own)
    };
    let is_short = |(region, summary): &(&RegionId, RegionInPool)| {
        !summary.has_full_traffic() || (summary.weight == 0 && declared(region) > 0)
    };
    let regions = state.regions_in(pool).into_iter();
    regions.filter(is_short).map(|(region, _)| region).collect()
}

/// Returns sample client locations that may be steered to a region. The list has one location for each geo rule that
/// names the region, widest rule first, and ends with the location of the region itself.
fn sample_locations<'s>(
    state: &State,
    policy: Option<&'s Policy>,
    region: &'s RegionId,
) -> impl Iterator<Item = Place> + use<'s> {
    let location = state.config.regions.get(region).and_then(|region| region.location);
    let here = Place { location, ..Place::default() };
    let rules =
        policy.map_or(&[][..], |policy| &policy.filters).iter().flat_map(|filter| match filter {
            Filter::Geo(Geo { rules }) => rules.as_slice(),
            _ => &[],
        });
    let mut naming: Vec<&GeoRule> = rules.filter(|rule| rule.regions.contains(region)).collect();
    naming.sort_by_key(|rule| rule.places.narrowness());
    let own = here.clone();
    let within = naming
        .into_iter()
        .take(RULE_LOCATIONS_MAX)
        .map(move |rule| inside(&rule.places, here.clone()));
    within.chain([own])
}

/// Returns a sample client location for each `fence` rule that names a region. Fenced clients can use a region that no
/// other client prefers, and can move to other regions than the remaining clients.
fn fenced_locations(state: &State, policy: Option<&Policy>, region: &RegionId) -> Vec<Place> {
    let location = state.config.regions.get(region).and_then(|region| region.location);
    let filters = policy.into_iter().flat_map(|policy| &policy.filters);
    let rules = filters.flat_map(|filter| match filter {
        Filter::Fence(fence) => fence.rules.as_slice(),
        _ => &[],
    });
    let naming = rules.filter(|rule| rule.regions.contains(region)).take(RULE_LOCATIONS_MAX);
    naming.map(|rule| inside(&rule.places, Place { location, ..Place::default() })).collect()
}

/// Returns a prefix of each rule of a `subnet` filter that names a region. Rules that prefer the region come first.
fn sample_networks(filter: &Filter, region: &RegionId) -> Vec<Prefix> {
    match filter {
        Filter::Subnet(subnet) => {
            let naming = subnet.regions.iter().filter(|(_, regions)| regions.contains(region));
            naming.map(|(prefix, _)| *prefix).take(RULE_LOCATIONS_MAX).collect()
        }
        Filter::SubnetOrder(subnet) => {
            let naming = subnet.rules().filter_map(|(order, prefixes)| {
                Some((order.iter().position(|tied| tied.contains(region))?, *prefixes.first()?))
            });
            let mut naming: Vec<(usize, Prefix)> = naming.collect();
            naming.sort_unstable();
            naming.into_iter().map(|(_, prefix)| prefix).take(RULE_LOCATIONS_MAX).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns a client in an autonomous system of each rule of an `asn` filter that names a region.
fn sample_systems(filter: &Filter, region: &RegionId) -> Vec<Place> {
    let Filter::Asn(asn) = filter else { return Vec::new() };
    let naming = asn.rules.iter().filter(|rule| rule.regions.contains(region));
    let clients = naming.map(|rule| Place { asn: rule.asn.first().copied(), ..Place::default() });
    clients.take(RULE_LOCATIONS_MAX).collect()
}

fn inside(selector: &Selector, at: Place) -> Place {
    match selector.clone() {
        Selector::Anywhere => at,
        Selector::Continent(continent) => Place { continent: Some(continent), ..at },
        Selector::Country(country) => Place { country: Some(country), ..at },
        Selector::Subdivision(country, subdivision) => {
            Place { country: Some(country), subdivision: Some(subdivision), ..at }
        }
        Selector::City(country, city) => {
            Place { country: Some(country), city: Some(city.into()), ..at }
        }
    }
}
