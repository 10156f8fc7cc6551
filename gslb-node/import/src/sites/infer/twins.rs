//! Pairs the IPv4 and IPv6 groups of a name whose A and AAAA records have different labels.

use super::words::words;
use crate::Draft;
use crate::draft::{Endpoint, Filter, Steered, without_family_suffix};
use gslb_model::record::rtype;
use std::collections::{BTreeMap, BTreeSet};

/// Words by which operators distinguish the labels of the two families.
const FAMILY_WORDS: [&str; 8] = ["4", "6", "a", "aaaa", "ipv4", "ipv6", "v4", "v6"];

/// Returns the endpoints of each pair of groups that have the same label apart from the family, or that are steered
/// alike.
pub(super) fn find<'s>(steered: &'s Steered, draft: &Draft) -> Vec<Vec<&'s Endpoint>> {
    let has = |family| steered.endpoints.iter().any(|endpoint| endpoint.rtype() == family);
    if !has(rtype::A) || !has(rtype::AAAA) {
        return Vec::new();
    }
    let roles = roles(steered);
    let mut twins = pairs(steered, |group| {
        let mut words = words(without_family_suffix(group));
        words.retain(|word| !FAMILY_WORDS.contains(&word.as_str()));
        words
    });
    twins.extend(pairs(steered, |group| {
        (roles.get(group), steered.weights.get(group), draft.registered_site(group))
    }));
    twins
}

/// Returns the endpoints for each key that one group of each family has.
fn pairs<K: Ord>(steered: &Steered, key: impl Fn(&str) -> K) -> Vec<Vec<&Endpoint>> {
    let mut sets: BTreeMap<K, Vec<&Endpoint>> = BTreeMap::new();
    steered.endpoints.iter().for_each(|own| sets.entry(key(&own.region)).or_default().push(own));
    let is_pair = |set: &Vec<&Endpoint>| {
        let groups: BTreeSet<_> = set.iter().map(|own| (own.rtype(), &own.region)).collect();
        groups.into_iter().map(|(family, _)| family).eq([rtype::A, rtype::AAAA])
    };
    sets.into_values().filter(is_pair).collect()
}

/// Returns the positions of each group in the `geo` and `failover` filters.
fn roles(steered: &Steered) -> BTreeMap<&str, BTreeSet<(Option<&geo::Selector>, u32)>> {
    let mut roles: BTreeMap<&str, BTreeSet<_>> = BTreeMap::new();
    for filter in &steered.filters {
        let listed: Vec<_> = match filter {
            Filter::Geo(rules) => (rules.iter())
                .flat_map(|rule| {
                    rule.positions().map(|(group, at)| (group, Some(&rule.location), at))
                })
                .collect(),
            Filter::Failover(tiers) => (tiers.iter().zip(0..))
                .flat_map(|(tier, at)| {
                    tier.regions.iter().map(move |group| (group.as_str(), None, at))
                })
                .collect(),
            _ => Vec::new(),
        };
        for (group, location, position) in listed {
            roles.entry(group).or_default().insert((location, position));
        }
    }
    roles
}
