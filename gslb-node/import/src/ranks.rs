//! Converts per-client rankings of individual endpoints into filters, which rank regions.
//!
//! Endpoints of one site become one region if every client gives them the same rank. The filters are kept minimal: a
//! rule omits its least preferred regions if the rules for wider client groups already put them in the right order.

use crate::clients::Clients;
use crate::draft::{Endpoint, Filter, GeoRule, Steered};
use geo::Selector;
use std::collections::{BTreeMap, BTreeSet, HashMap};

const SUBNET_TIES_NOTE: &str =
    "where a subnet has several equal choices, it prefers the one that other clients prefer";

/// The rank of each endpoint or region for each client group. Lower ranks are preferred.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ranks(pub(crate) BTreeMap<Clients, Vec<u64>>);

impl Ranks {
    pub(crate) fn for_all(ranks: Vec<u64>) -> Self {
        Self(BTreeMap::from([(Clients::ALL, ranks)]))
    }

    /// Returns the ranks from the narrowest rule that matches `clients`.
    pub(crate) fn for_clients(&self, clients: &Clients) -> &[u64] {
        clients.ancestors().find_map(|group| self.0.get(&group)).map_or(&[], Vec::as_slice)
    }

    fn wider_than(&self, clients: &Clients) -> Option<(&Clients, &Vec<u64>)> {
        clients.ancestors().skip(1).find_map(|group| self.0.get_key_value(&group))
    }

    /// Sets the endpoints, weights and filters of a steered name from these ranks. Returns notes about any inexact
    /// conversion.
    pub(crate) fn steer(
        &self,
        steered: &mut Steered,
        endpoints: Vec<Endpoint>,
    ) -> Vec<&'static str> {
        self.layout(&site_numbers(&endpoints)).apply(steered, endpoints)
    }

    /// Computes the regions and filters for endpoints with the given [`site_numbers`].
    pub(crate) fn layout(&self, sites: &[u64]) -> Layout {
        let column = |at: usize| -> Vec<u64> {
            self.0.values().map(|ranks| ranks.get(at).copied().unwrap_or(0)).collect()
        };
        // Group the endpoints by their ranks and their site. Each group becomes a region. The groups are sorted by
        // their rank for default clients, so the most preferred group of a site comes first and keeps the site's name.
        let mut groups: BTreeMap<(Vec<u64>, u64), Vec<usize>> = BTreeMap::new();
        for (at, site) in sites.iter().enumerate() {
            groups.entry((column(at), *site)).or_default().push(at);
        }
        let mut rows = vec![Vec::new(); self.0.len()];
        for (column, _) in groups.keys() {
            rows.iter_mut().zip(column).for_each(|(row, rank)| row.push(*rank));
        }
        let regions: Vec<String> = (0..groups.len()).map(|number| number.to_string()).collect();
        let has_ties = rows.iter().any(|row| tiers(row, 0..row.len()).len() < row.len());
        let has_one_rank = rows.iter().all(|row| tiers(row, 0..row.len()).len() == 1);
        let by_region = Self(self.0.keys().cloned().zip(rows).collect());
        let mut guesses = Vec::new();
        let mut filters = Vec::from_iter(by_region.subnet_filter(&regions, &mut guesses));
        filters.extend(by_region.location_filter(&regions));
        let guesses = guesses.into_iter().collect();
        Layout { members: groups.into_values().collect(), filters, guesses, has_ties, has_one_rank }
    }

    fn subnet_filter(&self, regions: &[String], guesses: &mut Vec<&'static str>) -> Option<Filter> {
        let default_ranks = self.for_clients(&Clients::ALL);
        // A subnet rule may omit the regions that the location rules already put in the right order. The subnet can be
        // in any location, so check this against the ranks for every location.
        let location_rules =
            self.0.iter().filter(|(clients, _)| matches!(clients, Clients::Location(_)));
        let location_ranks: BTreeSet<&Vec<u64>> = location_rules.map(|(_, ranks)| ranks).collect();
        let mut choices_for = |ranks: &[u64]| -> Vec<Vec<String>> {
            let all = location_ranks.iter().map(|wider| leading_tiers(ranks, wider));
            let leading = all.max_by_key(Vec::len).unwrap_or_default();
            let is_split = |tier: &Vec<usize>| tiers(default_ranks, tier.iter().copied()).len() > 1;
            guesses.extend(leading.iter().any(is_split).then_some(SUBNET_TIES_NOTE));
            leading.iter().map(|tier| region_names(tier, regions)).collect()
        };
        let (mut networks, mut known) = (Vec::new(), HashMap::new());
        for (clients, ranks) in &self.0 {
            let Clients::Network(prefix) = clients else { continue };
            let mut choices = known.entry(ranks).or_insert_with(|| choices_for(ranks)).clone();
            // A prefix without choices still needs a rule if it lies within the prefix of another rule, which would
            // otherwise apply.
            let is_nested =
                || self.wider_than(clients).is_some_and(|(group, _)| *group != Clients::ALL);
            if choices.is_empty() && is_nested() {
                choices.push(regions.to_vec());
            }
            networks.push((*prefix, choices));
        }
        let has_no_effect = known.values().all(Vec::is_empty);
        if has_no_effect { None } else { Filter::subnet(networks) }
    }

    fn location_filter(&self, regions: &[String]) -> Option<Filter> {
        let mut rules = Vec::new();
        for (clients, ranks) in &self.0 {
            let Clients::Location(selector) = clients else { continue };
            let tiers =
                leading_tiers(ranks, self.wider_than(clients).map_or(&[], |(_, wider)| wider));
            let tiers: Vec<_> = tiers.iter().map(|tier| region_names(tier, regions)).collect();
            rules.extend(GeoRule::for_tiers(selector, &tiers));
        }
        if rules.iter().any(|rule| rule.location != Selector::Anywhere) {
            return Some(Filter::Geo(rules));
        }
        let tiers = tiers(self.for_clients(&Clients::ALL), 0..regions.len());
        (tiers.len() > 1)
            .then(|| Filter::tiers(tiers.iter().map(|tier| region_names(tier, regions))))
    }
}

/// The regions and filters that implement a ranking. A layout does not depend on the addresses of the endpoints or on the
/// names of their sites, so names with the same ranking can share it.
pub(crate) struct Layout {
    /// The positions of the endpoints of each region.
    members: Vec<Vec<usize>>,
    /// The filters, which refer to each region by its position in `members`.
    filters: Vec<Filter>,
    guesses: BTreeSet<&'static str>,
    has_ties: bool,
    has_one_rank: bool,
}

impl Layout {
    /// Sets the endpoints, weights and filters of a steered name. Returns notes about any inexact conversion.
    pub(crate) fn apply(
        &self,
        steered: &mut Steered,
        endpoints: Vec<Endpoint>,
    ) -> Vec<&'static str> {
        let mut endpoints: Vec<Option<Endpoint>> = endpoints.into_iter().map(Some).collect();
        let (mut parts, mut regions) = (HashMap::new(), HashMap::new());
        let mut guesses = Vec::new();
        for (number, members) in self.members.iter().enumerate() {
            let members: Vec<Endpoint> =
                members.iter().filter_map(|at| endpoints.get_mut(*at)?.take()).collect();
            let Some(site) = members.first().map(|first| first.region.clone()) else { continue };
            let part = *parts.entry(site.clone()).and_modify(|part| *part += 1).or_insert(1);
            let region = if part == 1 { site } else { format!("{site}-part-{part}") };
            guesses.extend(Endpoint::rounding_note(&members));
            add_region(steered, &region, members);
            regions.insert(number.to_string(), region);
        }
        if !self.has_ties || steered.weights.values().min() == steered.weights.values().max() {
            steered.weights.clear();
        }
        // `partial_weight` passes traffic to the next rank, which the source uses only when a whole rank is down.
        steered.partial_weight =
            self.has_ties && self.has_one_rank && steered.endpoints.len() > regions.len();
        steered.filters.clone_from(&self.filters);
        for region in steered.filters.iter_mut().flat_map(Filter::regions_mut) {
            *region = regions.get(region.as_str()).cloned().unwrap_or_default();
        }
        guesses.extend(self.guesses.iter().copied());
        guesses
    }
}

/// Returns the number of each endpoint's site. The sites are numbered in alphabetical order.
pub(crate) fn site_numbers(endpoints: &[Endpoint]) -> Vec<u64> {
    positions(&endpoints.iter().map(|endpoint| &endpoint.region).collect::<Vec<_>>())
}

/// Renumbers ranks as 0, 1, 2 and so on, keeping their order and ties.
pub(crate) fn positions<T: Ord>(ranks: &[T]) -> Vec<u64> {
    let sorted: Vec<&T> = ranks.iter().collect::<BTreeSet<_>>().into_iter().collect();
    ranks.iter().map(|rank| sorted.partition_point(|other| *other < rank) as u64).collect()
}

/// Adds the endpoints of one region. An address that is listed twice becomes one endpoint with the sum of the weights.
fn add_region(steered: &mut Steered, region: &str, endpoints: Vec<Endpoint>) {
    let mut merged: Vec<Endpoint> = Vec::new();
    for endpoint in endpoints {
        let weight = endpoint.weight.unwrap_or(1);
        *steered.weights.entry(region.to_owned()).or_default() += weight;
        match merged.iter_mut().find(|known| known.target == endpoint.target) {
            Some(known) => known.weight = known.weight.map(|previous| previous + weight),
            None => {
                merged.push(Endpoint { region: region.into(), weight: Some(weight), ..endpoint })
            }
        }
    }
    if merged.iter().map(|member| member.weight).collect::<BTreeSet<_>>().len() == 1 {
        merged.iter_mut().for_each(|endpoint| endpoint.weight = None);
    }
    steered.endpoints.extend(merged);
}

/// Groups `candidates` by equal rank, best group first.
fn tiers(ranks: &[u64], candidates: impl Iterator<Item = usize>) -> Vec<Vec<usize>> {
    let mut tiers: BTreeMap<Option<&u64>, Vec<usize>> = BTreeMap::new();
    candidates.for_each(|at| tiers.entry(ranks.get(at)).or_default().push(at));
    tiers.into_values().collect()
}

/// Groups the regions into tiers of equal rank, best first. `wider` holds the region ranks for a wider client group.
/// The last tiers are omitted if `wider` already orders their regions in the same way.
fn leading_tiers(ranks: &[u64], wider: &[u64]) -> Vec<Vec<usize>> {
    let mut leading = tiers(ranks, 0..ranks.len());
    let is_same_from = |first: &usize| {
        let rest = leading.get(*first..).unwrap_or_default();
        tiers(wider, rest.iter().flatten().copied()) == rest
    };
    let length = (0..leading.len()).find(is_same_from).unwrap_or(leading.len());
    leading.truncate(length);
    leading
}

fn region_names(chosen: &[usize], regions: &[String]) -> Vec<String> {
    chosen.iter().filter_map(|at| regions.get(*at).cloned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::seeded;
    use crate::{Draft, Origin};
    use gslb_model::Target;
    use proptest::prelude::*;

    const RULES: [&str; 6] = ["*", "NA", "US", "US-CA", "10.0.0.0/8", "10.1.0.0/16"];
    /// One client for each rule in `RULES`, chosen so that no narrower rule matches it.
    const CLIENTS: [&str; 6] = ["JP", "MX", "US-NY", "US-CA", "10.2.0.1", "10.1.0.1"];

    fn clients(rule: &str) -> Clients {
        let us = "US".parse().unwrap();
        Clients::Location(match rule {
            "*" => Selector::Anywhere,
            "NA" => Selector::Continent(geo::Continent::NorthAmerica),
            "US" => Selector::Country(us),
            "US-CA" => Selector::Subdivision(us, "CA".parse().unwrap()),
            prefix => return Clients::network_or_all(prefix).unwrap(),
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 40, ..seeded() })]

        #[test]
        fn clients_get_best_healthy_endpoints(
            rows in prop::collection::vec(prop::collection::vec(0..3_u64, 4), RULES.len()),
            is_down in prop::collection::vec(any::<bool>(), 3),
        ) {
            let address = |at: usize| format!("192.0.2.{at}");
            let endpoint = |at: usize| Endpoint {
                monitor: Some(crate::draft::Monitor::new("icmp")),
                ..Endpoint::new(format!("site{}", at % 3), Target::Address(address(at).parse().unwrap()))
            };
            let mut steered = Steered::new("www.example.com".parse().unwrap(), Origin::default());
            let ranks = Ranks(RULES.into_iter().map(clients).zip(rows.clone()).collect());
            let guesses = ranks.steer(&mut steered, (0..4).map(endpoint).collect());
            steered.filters.push(Filter::All);
            let mut draft = Draft::default();
            draft.add_name(steered);
            let imported = draft.finish("").unwrap();
            let (down, up): (Vec<usize>, Vec<usize>) = (0..4).partition(|at| is_down.get(*at) == Some(&true));
            let down: Vec<String> = down.into_iter().map(address).collect();
            let down: Vec<&str> = down.iter().map(String::as_str).collect();
            for (asker, row) in CLIENTS.into_iter().zip(&rows) {
                let best: BTreeSet<String> = tiers(row, up.iter().copied())[0].iter().copied().map(address).collect();
                let answer = imported.answer("www.example.com", asker, &down);
                let given: BTreeSet<String> = answer.split(' ').map(str::to_owned).collect();
                let may_be_fewer = asker.starts_with("10.") && guesses.contains(&SUBNET_TIES_NOTE);
                prop_assert!(given == best || may_be_fewer && given.is_subset(&best), "{asker}: {answer}");
            }
        }
    }
}
