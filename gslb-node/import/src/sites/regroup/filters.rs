//! Rewrites filters that rank groups into filters that rank regions. A region gets the best rank of its groups.

use crate::draft::{Filter, GeoRule, Rule, Tier};
use geo::Selector;
use gslb_model::limits::GEO_RULES_MAX;
use std::collections::{BTreeMap, BTreeSet};

/// The regions that the servers of each group are in.
pub(super) struct Regions<'g>(pub(super) BTreeMap<&'g str, BTreeSet<String>>);

impl Regions<'_> {
    /// Rewrites `filters`, and drops those that no longer have an effect.
    pub(super) fn rewrite<'f>(&self, filters: impl Iterator<Item = &'f Filter>) -> Vec<Filter> {
        let count = self.0.values().flatten().collect::<BTreeSet<_>>().len();
        let mut rewritten = Vec::new();
        for filter in filters.filter_map(|filter| self.filter(filter, count)) {
            if !rewritten.contains(&filter) {
                rewritten.push(filter);
            }
        }
        rewritten
    }

    fn filter(&self, filter: &Filter, count: usize) -> Option<Filter> {
        Some(match filter {
            Filter::Sticky | Filter::All | Filter::Weighted => filter.clone(),
            _ if count == 1 => return None,
            Filter::Proximity | Filter::Latency => filter.clone(),
            Filter::Geo(rules) => Filter::Geo(self.geo_rules(rules)),
            Filter::Subnet(rules) => {
                let rule = |rule: &Rule<_, Vec<String>>| Rule {
                    clients: rule.clients.clone(),
                    regions: self.tiers(rule.regions.iter()),
                };
                Filter::Subnet(rules.iter().map(rule).collect())
            }
            Filter::Asn(rules) => {
                let rule =
                    |rule: &Rule<u32>| Rule { regions: self.tied(&rule.regions), ..rule.clone() };
                Filter::Asn(rules.iter().map(rule).collect())
            }
            Filter::Failover(tiers) => {
                let mut seen = BTreeSet::new();
                let tier = |tier: &Tier| {
                    let mut regions = self.tied(&tier.regions);
                    regions.retain(|region| seen.insert(region.clone()));
                    (!regions.is_empty()).then(|| Tier { regions, ..tier.clone() })
                };
                let tiers: Vec<Tier> = tiers.iter().filter_map(tier).collect();
                tiers.first().filter(|first| first.regions.len() < count)?;
                Filter::Failover(tiers)
            }
            Filter::WeightsByClient(rules) => {
                let rule = |rule: &Rule<String, (String, u64)>| {
                    let mut weights: BTreeMap<String, u64> = BTreeMap::new();
                    for (group, weight) in &rule.regions {
                        let regions = self.tied(std::slice::from_ref(group)).into_iter();
                        regions.for_each(|region| *weights.entry(region).or_default() += weight);
                    }
                    Rule { clients: rule.clients.clone(), regions: weights.into_iter().collect() }
                };
                Filter::WeightsByClient(rules.iter().map(rule).collect())
            }
        })
    }

    fn tied(&self, groups: &[String]) -> Vec<String> {
        let regions = groups.iter().filter_map(|group| self.0.get(group.as_str())).flatten();
        regions.cloned().collect::<BTreeSet<_>>().into_iter().collect()
    }

    fn tiers<'t>(&self, tiers: impl Iterator<Item = &'t Vec<String>>) -> Vec<Vec<String>> {
        let mut seen = BTreeSet::new();
        let tiers = tiers.map(|groups| {
            let mut regions = self.tied(groups);
            regions.retain(|region| seen.insert(region.clone()));
            regions
        });
        tiers.filter(|regions| !regions.is_empty()).collect()
    }

    fn geo_rules(&self, rules: &[GeoRule]) -> Vec<GeoRule> {
        let mut locations: BTreeMap<&Selector, BTreeMap<&str, u32>> = BTreeMap::new();
        for rule in rules {
            locations.entry(&rule.location).or_default().extend(rule.positions());
        }
        let tiers_of = |groups: BTreeMap<&str, u32>| {
            let mut tiers: BTreeMap<u32, Vec<String>> = BTreeMap::new();
            groups
                .into_iter()
                .for_each(|(group, at)| tiers.entry(at).or_default().push(group.to_owned()));
            self.tiers(tiers.values())
        };
        let orders: Vec<_> =
            locations.into_iter().map(|(location, groups)| (location, tiers_of(groups))).collect();
        let exact: Vec<GeoRule> = orders
            .iter()
            .flat_map(|(location, tiers)| GeoRule::for_tiers(location, tiers))
            .collect();
        if exact.len() <= GEO_RULES_MAX {
            return exact;
        }
        let without_ties = |(location, tiers): &(&Selector, Vec<Vec<String>>)| GeoRule {
            location: (*location).clone(),
            regions: tiers.concat(),
            is_order: tiers.len() > 1,
        };
        orders.iter().map(without_ties).collect()
    }
}
