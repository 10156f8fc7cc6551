//! Converts the region order of each client group into filters.
//!
//! Unlike in the `ranks` module, the regions are already defined, a rule may omit some regions, and clients may be
//! matched by AS number.

use crate::Draft;
use crate::clients::Clients;
use crate::draft::{Filter, GeoRule, Rule, Steered};
use geo::Selector;
use std::collections::BTreeMap;

/// Groups of equally preferred regions, best group first.
pub(crate) type Tiers = Vec<Vec<String>>;
pub(crate) type Rules = BTreeMap<Clients, Tiers>;

/// Maximum length of the region order (first choice, second choice and so on) for an AS. An `asn` rule cannot order its
/// regions, so each choice needs its own filter. A policy has at most 16 filters.
const ASN_CHOICES_MAX: usize = 6;

/// The note for rules that omit regions. A `fence` would keep the source's answers after a failure, but it would also
/// keep the clients on a drained site.
const OTHER_REGIONS_NOTE: &str = "when all regions of their rule are down or drained, clients are sent to another \
    region that is up, which the source never did. If they must stay, use a pool with `sources` for networks, or a \
    `fence` filter for locations, which also keeps them on a drained site";

/// Returns the rule that applies to `clients`: their own rule, or else the rule of the nearest enclosing location.
pub(crate) fn rule_for<'r, T>(rules: &'r BTreeMap<Clients, T>, clients: &Clients) -> Option<&'r T> {
    let mut enclosing = std::iter::successors(Some(clients.clone()), Clients::enclosing_location);
    enclosing.find_map(|clients| rules.get(&clients)).or_else(|| rules.get(&Clients::ALL))
}

/// Adds the filters that implement `rules` to a steered name. The name must already have its endpoints.
pub(crate) fn add_filters(steered: &mut Steered, rules: &Rules, draft: &mut Draft) {
    let count = steered.regions().len();
    let is_checked = steered.endpoints.iter().any(|endpoint| endpoint.monitor.is_some());
    let mut filters = Vec::new();
    // Without health checks only a drain moves clients, but the view for a network is rarely meant for other clients.
    let has_views = rules.keys().any(|clients| matches!(clients, Clients::Network(_)));
    if (is_checked || has_views) && rules.values().any(|tiers| omits_regions(tiers, count)) {
        draft.guess(&steered.origin, OTHER_REGIONS_NOTE);
    }
    let is_truncated = |(clients, tiers): (&Clients, &Tiers)| {
        matches!(clients, Clients::Asn(_))
            && tiers.len().min(count.saturating_sub(1)) > ASN_CHOICES_MAX
    };
    if rules.iter().any(is_truncated) {
        draft.guess(
            &steered.origin,
            "after their sixth choice, AS numbers follow the order of other clients",
        );
    }
    let networks = rules.iter().filter_map(|(clients, tiers)| match clients {
        Clients::Network(prefix) if count > 1 => Some((*prefix, tiers.clone())),
        _ => None,
    });
    filters.extend(Filter::subnet(networks));
    filters.extend(asn_filters(rules, count));
    let geo_rules: Vec<GeoRule> = rules.iter().flat_map(geo_rules_of).collect();
    let default_tiers = rules.get(&Clients::ALL).cloned().unwrap_or_default();
    if geo_rules.iter().any(|rule| rule.location != Selector::Anywhere) {
        filters.push(Filter::Geo(geo_rules));
    } else if default_tiers.first().is_some_and(|first| first.len() < count) {
        filters.push(Filter::tiers(default_tiers));
    }
    steered.filters.splice(..0, filters);
    // Turn the mass-failure brake off, because the source servers keep following their health checks when most
    // endpoints fail at once.
    steered.is_brake_off = is_checked;
}

fn omits_regions(tiers: &Tiers, regions: usize) -> bool {
    tiers.iter().map(Vec::len).sum::<usize>() < regions
}

fn geo_rules_of((clients, tiers): (&Clients, &Tiers)) -> Vec<GeoRule> {
    match clients {
        Clients::Location(location) => GeoRule::for_tiers(location, tiers),
        Clients::Network(_) | Clients::Asn(_) => Vec::new(),
    }
}

/// Returns one `asn` filter for the first choices, one for the second choices, and so on.
fn asn_filters(rules: &Rules, regions: usize) -> impl Iterator<Item = Filter> {
    let rules = rules.iter().filter_map(|(clients, tiers)| match clients {
        Clients::Asn(asn) => Some((*asn, tiers)),
        _ => None,
    });
    let rules: Vec<(u32, &Tiers)> = rules.collect();
    let longest = rules.iter().map(|(_, tiers)| tiers.len()).max().unwrap_or(0);
    // The last remaining region is chosen implicitly, so it needs no filter.
    (0..longest.min(regions.saturating_sub(1)).min(ASN_CHOICES_MAX)).map(move |choice| {
        let mut by_regions: BTreeMap<&Vec<String>, Vec<u32>> = BTreeMap::new();
        for (asn, tiers) in &rules {
            let Some(regions) = tiers.get(choice) else { continue };
            by_regions.entry(regions).or_default().push(*asn);
        }
        let rule = |(regions, clients): (&Vec<String>, Vec<u32>)| Rule {
            clients: clients.into(),
            regions: regions.clone(),
        };
        Filter::Asn(by_regions.into_iter().map(rule).collect())
    })
}
