//! The expected answers, derived from docs/steering.md, docs/health-checks.md and docs/host-names.md. This module uses
//! no steering code.

use super::scenario::{
    AllDown, Clients, Draw, Endpoint, FALLBACK, Family, PLACES, Ranking, Scenario,
};
use geo::Prefix;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The index of a client's place, or `None` if its location is unknown.
pub(super) type Location = Option<usize>;

#[derive(Debug, PartialEq)]
pub(super) enum Expected {
    Shares {
        /// The share of the answers that each region gets. Regions without a share are omitted.
        regions: BTreeMap<usize, f64>,
        /// The probability that an answer contains each address.
        addresses: BTreeMap<IpAddr, f64>,
    },
    /// No region can serve the client, so the answer has some of these addresses. Their shares are not specified.
    /// Without any address, the response may be NODATA or SERVFAIL.
    AnyOf(BTreeSet<IpAddr>),
    Nodata,
    Servfail,
}

impl Expected {
    /// Returns whether two expectations are equal, except for floating-point errors.
    pub(super) fn is_close_to(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Shares { addresses: one, .. }, Self::Shares { addresses: other, .. }) => {
                one.keys().eq(other.keys())
                    && one.values().zip(other.values()).all(|(a, b)| (a - b).abs() < 1e-5)
            }
            _ => self == other,
        }
    }
}

pub(super) fn locate(client: IpAddr) -> Location {
    let contains = |prefix: &&str| prefix.parse::<Prefix>().unwrap().contains(client);
    PLACES.iter().rposition(|place| place.prefixes.iter().any(contains))
}

pub(super) fn expected(scenario: &Scenario, location: Location, family: Family) -> Expected {
    let allowed = allowed_regions(scenario, location);
    let serves = |region: &usize| {
        is_up(scenario, *region) && !live_addresses(scenario, *region, family).is_empty()
    };
    let serving: Vec<usize> = allowed.iter().copied().filter(serves).collect();
    if serving.is_empty() {
        return last_resort(scenario, location, family);
    }
    let is_healthy = |region: &usize| {
        let own = || up_endpoints(scenario, *region).filter(|it| !live(it, family).is_empty());
        own().all(|it| it.is_degraded && !is_avoided(scenario, it, family))
            || (has_enough_healthy(scenario, *region) && own().any(|it| !it.is_degraded))
    };
    let healthy: Vec<usize> = serving.iter().copied().filter(is_healthy).collect();
    let is_refuge = |region| {
        up_endpoints(scenario, region).any(|it| !it.is_degraded && !live(it, family).is_empty())
    };
    let can_avoid =
        healthy.iter().any(|region| turned(scenario, *region) > 0.0 && is_refuge(*region));
    let regions = region_shares(scenario, location, if can_avoid { &healthy } else { &serving });
    let mut addresses = BTreeMap::new();
    for (region, share) in &regions {
        let live = live_addresses(scenario, *region, family);
        let chances = inclusion(&live, scenario.policy.max_answers);
        addresses.extend(chances.into_iter().map(|(address, chance)| (address, share * chance)));
    }
    Expected::Shares { regions, addresses }
}

/// Returns whether `all_down` decides the answers of a client.
pub(super) fn is_all_down(scenario: &Scenario, location: Location) -> bool {
    !allowed_regions(scenario, location).into_iter().any(|region| is_up(scenario, region))
}

/// Returns whether a query gets the fallback because no permitted region that is up has a working IPv4 address.
pub(super) fn needs_ipv4_fallback(scenario: &Scenario, location: Location, family: Family) -> bool {
    family == Family::V4
        && scenario.policy.all_down == AllDown::Fallback
        && !has_ipv4(scenario, location)
}

fn has_ipv4(scenario: &Scenario, location: Location) -> bool {
    let serves = |region| {
        is_up(scenario, region) && !live_addresses(scenario, region, Family::V4).is_empty()
    };
    allowed_regions(scenario, location).into_iter().any(serves)
}

fn last_resort(scenario: &Scenario, location: Location, family: Family) -> Expected {
    let allowed = allowed_regions(scenario, location);
    let of_family = |address: &IpAddr| Family::of(*address) == family;
    let addresses = |wanted: &dyn Fn(&Endpoint) -> bool| -> BTreeSet<IpAddr> {
        let endpoints = allowed.iter().flat_map(|region| endpoints_in(scenario, *region));
        let addresses = endpoints.filter(|endpoint| wanted(endpoint)).flat_map(|e| &e.addresses);
        addresses.copied().filter(of_family).collect()
    };
    if family == Family::V6 && has_ipv4(scenario, location) {
        return Expected::Nodata;
    }
    // A region below its minimum still has working addresses, which are better than failed ones.
    let working = allowed.iter().flat_map(|region| up_endpoints(scenario, *region));
    let working = BTreeSet::from_iter(working.flat_map(|it| live(it, family)));
    if !is_all_down(scenario, location) && !needs_ipv4_fallback(scenario, location, family) {
        return Expected::AnyOf(if working.is_empty() { addresses(&|_| true) } else { working });
    }
    match scenario.policy.all_down {
        AllDown::Servfail => Expected::Servfail,
        AllDown::Nodata => Expected::Nodata,
        AllDown::Fallback => {
            Expected::AnyOf(FALLBACK.iter().map(|a| a.parse().unwrap()).filter(of_family).collect())
        }
        AllDown::All if !working.is_empty() => Expected::AnyOf(working),
        AllDown::All => {
            let not_drained = addresses(&|endpoint| !is_drained(scenario, endpoint));
            Expected::AnyOf(if not_drained.is_empty() { addresses(&|_| true) } else { not_drained })
        }
    }
}

fn matches(clients: Clients, location: Location) -> bool {
    match (clients, location) {
        (Clients::Anywhere, _) => true,
        (_, None) => false,
        (Clients::Country(place), Some(own)) => place == own,
        (Clients::Continent(place), Some(own)) => PLACES[place].continent == PLACES[own].continent,
    }
}

/// Returns the regions that a client may get.
pub(super) fn allowed_regions(scenario: &Scenario, location: Location) -> Vec<usize> {
    match &scenario.policy.fence {
        Some((clients, regions)) if matches(*clients, location) => regions.clone(),
        _ => (0..scenario.regions.len()).collect(),
    }
}

fn endpoints_in(scenario: &Scenario, region: usize) -> impl Iterator<Item = &Endpoint> {
    scenario.endpoints.iter().filter(move |endpoint| endpoint.region == region)
}

fn is_drained(scenario: &Scenario, endpoint: &Endpoint) -> bool {
    endpoint.is_drained || scenario.regions[endpoint.region].is_drained
}

fn up_endpoints(scenario: &Scenario, region: usize) -> impl Iterator<Item = &Endpoint> {
    endpoints_in(scenario, region).filter(|e| e.is_healthy && !is_drained(scenario, e))
}

fn needed(scenario: &Scenario, region: usize) -> usize {
    if scenario.needs_half { endpoints_in(scenario, region).count().div_ceil(2) } else { 1 }
}

fn is_up(scenario: &Scenario, region: usize) -> bool {
    up_endpoints(scenario, region).count() >= needed(scenario, region)
}

/// Returns whether a degraded endpoint loses its clients of one family. That takes half of the pool's working endpoints
/// to be healthy, or a third of the working addresses that some of its clients may get.
fn is_avoided(scenario: &Scenario, endpoint: &Endpoint, family: Family) -> bool {
    let working = || (0..scenario.regions.len()).flat_map(|region| up_endpoints(scenario, region));
    let has_third = |regions: &Vec<usize>| {
        let permitted = || working().filter(|it| regions.contains(&it.region));
        let is_healthy = |it: &&Endpoint| {
            !it.is_degraded && is_up(scenario, it.region) && turned(scenario, it.region) > 0.0
        };
        let healthy = permitted().filter(is_healthy).flat_map(|it| live(it, family)).count();
        regions.contains(&endpoint.region)
            && healthy * 3 >= permitted().flat_map(|it| live(it, family)).count()
    };
    endpoint.is_degraded
        && (working().filter(|it| it.is_degraded).count() * 2 <= working().count()
            || has_third(&(0..scenario.regions.len()).collect())
            || scenario.policy.fence.as_ref().is_some_and(|(_, regions)| has_third(regions)))
}

/// Returns the endpoints that are up, and avoided in neither family.
fn kept_endpoints(scenario: &Scenario, region: usize) -> impl Iterator<Item = &Endpoint> {
    let loses = move |it, family| !live(it, family).is_empty() && is_avoided(scenario, it, family);
    up_endpoints(scenario, region)
        .filter(move |it| !loses(*it, Family::V4) && !loses(*it, Family::V6))
}

fn has_enough_healthy(scenario: &Scenario, region: usize) -> bool {
    kept_endpoints(scenario, region).count() == up_endpoints(scenario, region).count()
        || up_endpoints(scenario, region).filter(|it| !it.is_degraded).count()
            >= needed(scenario, region)
}

/// Returns the endpoints that a region serves: the healthy ones if there are enough, otherwise all that are up.
fn used_endpoints(scenario: &Scenario, region: usize) -> Vec<&Endpoint> {
    match has_enough_healthy(scenario, region) {
        true => kept_endpoints(scenario, region).collect(),
        false => up_endpoints(scenario, region).collect(),
    }
}

fn live(endpoint: &Endpoint, family: Family) -> Vec<IpAddr> {
    let of_family = endpoint.addresses.iter().copied().filter(|it| Family::of(*it) == family);
    of_family.filter(|address| !endpoint.dead.contains(address)).collect()
}

/// Returns the addresses of a family that a region can answer with, and their weights. The live addresses behind a host
/// name share the weight of its endpoint. Endpoints of weight 0 are used only if there are no others.
fn live_addresses(scenario: &Scenario, region: usize, family: Family) -> Vec<(IpAddr, f64)> {
    let mut used =
        Vec::from_iter(up_endpoints(scenario, region).filter(|it| !live(it, family).is_empty()));
    if has_enough_healthy(scenario, region) && used.iter().any(|it| !it.is_degraded) {
        used.retain(|it| !is_avoided(scenario, it, family));
    }
    let has_weights = used.iter().any(|it| it.weight > 0);
    let mut all = Vec::new();
    for endpoint in used.into_iter().filter(|it| it.weight > 0 || !has_weights) {
        let addresses = live(endpoint, family);
        let weight = f64::from(endpoint.weight.max(1)) / addresses.len() as f64;
        all.extend(addresses.into_iter().map(|address| (address, weight)));
    }
    all
}

/// Returns the probability that an answer contains each address. A client picks any address of its answer, so this is
/// the address's share times the size of the answer. The size is the largest for which no probability exceeds 1.
fn inclusion(weighted: &[(IpAddr, f64)], max_answers: usize) -> Vec<(IpAddr, f64)> {
    let total: f64 = weighted.iter().map(|(_, weight)| weight).sum();
    let largest = weighted.iter().map(|(_, weight)| *weight).fold(0.0, f64::max);
    let size = (total / largest + 1e-9).floor().min(max_answers as f64);
    weighted.iter().map(|(address, weight)| (*address, (size * weight / total).min(1.0))).collect()
}

/// Passes the traffic through the groups of equally ranked regions. Each group keeps the share of its highest dial.
fn region_shares(scenario: &Scenario, location: Location, up: &[usize]) -> BTreeMap<usize, f64> {
    let weight = |region: usize| weight(scenario, location, region);
    let has_weights = up.iter().any(|region| weight(*region) > 0.0);
    let mut groups: BTreeMap<Vec<usize>, Vec<usize>> = BTreeMap::new();
    for region in up.iter().copied().filter(|region| !has_weights || weight(*region) > 0.0) {
        let ranks = scenario.policy.rankings.iter().map(|by| rank(scenario, by, location, region));
        let is_turned_off = usize::from(scenario.regions[region].runtime_weight == Some(0));
        groups.entry([is_turned_off].into_iter().chain(ranks).collect()).or_default().push(region);
    }
    let mut shares = BTreeMap::new();
    let mut give = |group: &[usize], share: f64| {
        let weight = |region: &usize| if has_weights { weight(*region) } else { 1.0 };
        let total: f64 = group.iter().map(weight).sum();
        for region in group {
            *shares.entry(*region).or_insert(0.0) += share * weight(region) / total;
        }
    };
    let mut left = 1.0;
    for group in groups.values().filter(|_| has_weights) {
        let kept = left * group.iter().map(|region| dial(scenario, *region)).fold(0.0, f64::max);
        give(group, kept);
        left -= kept;
    }
    // Traffic that no group keeps returns to the first group.
    give(groups.values().next().unwrap(), left);
    shares.retain(|_, share| *share > 0.0);
    shares
}

/// Returns the runtime weight of a region relative to its declared weight.
fn turned(scenario: &Scenario, region: usize) -> f64 {
    let region = &scenario.regions[region];
    match region.runtime_weight {
        Some(runtime) if region.weight > 0 => f64::from(runtime) / f64::from(region.weight),
        _ => 1.0,
    }
}

/// Returns the factor of `partial_weight`: the share of a region's servers that are up, by endpoint weight.
fn partial(scenario: &Scenario, region: usize) -> f64 {
    if !scenario.partial_weight {
        return 1.0;
    }
    let has_weights = endpoints_in(scenario, region).any(|endpoint| endpoint.weight > 0);
    let weight = |endpoint: &Endpoint| if has_weights { f64::from(endpoint.weight) } else { 1.0 };
    let up = used_endpoints(scenario, region)
        .into_iter()
        .map(|e| weight(e) * f64::from(e.servers) / 100.0);
    // A region that is up never loses its weight entirely.
    (up.sum::<f64>() / endpoints_in(scenario, region).map(weight).sum::<f64>()).max(1e-6)
}

fn dial(scenario: &Scenario, region: usize) -> f64 {
    turned(scenario, region).min(1.0) * partial(scenario, region)
}

/// Returns the weight by which a region shares traffic with equally ranked regions.
fn weight(scenario: &Scenario, location: Location, index: usize) -> f64 {
    let region = &scenario.regions[index];
    let own = region.runtime_weight.unwrap_or(region.weight);
    match &scenario.policy.draw {
        _ if own == 0 => 0.0,
        Draw::WeightedFor(place, weights) if location == Some(*place) => {
            f64::from(weights[index]) * dial(scenario, index)
        }
        _ if scenario.has_pool_weights => {
            f64::from(region.pool_weight) * turned(scenario, index) * partial(scenario, index)
        }
        _ => f64::from(own) * partial(scenario, index),
    }
}

/// Returns the rank that a filter gives to a region. Lower ranks are better, and equal ranks are tied.
fn rank(scenario: &Scenario, ranking: &Ranking, location: Location, region: usize) -> usize {
    match ranking {
        Ranking::Geo(rules) => {
            let matching = rules.iter().filter(|rule| matches(rule.clients, location));
            let ranks = matching.filter_map(|rule| {
                let position = rule.regions.iter().position(|named| *named == region)?;
                let narrower = rules.iter().filter(|other| other.clients < rule.clients).count();
                Some(narrower * scenario.regions.len() + if rule.is_order { position } else { 0 })
            });
            ranks.min().unwrap_or(usize::MAX)
        }
        Ranking::Proximity => location.map_or(0, |place| {
            PLACES[place].longitude.abs_diff(scenario.regions[region].longitude).into()
        }),
        Ranking::Latency(rows) => {
            // RTTs within 10 ms or 15 % of a faster region are equal to it.
            let row = &rows[location.unwrap_or(PLACES.len())];
            let is_equal = |faster: &u32| row[region] <= faster + (faster * 15 / 100).max(10);
            row.iter().copied().filter(is_equal).min().unwrap() as usize
        }
        Ranking::Failover(tiers) => {
            tiers.iter().position(|tier| tier.contains(&region)).unwrap_or(usize::MAX)
        }
    }
}
