//! Formats filters as TOML.

use super::text::{key, list, quoted, scaled};
use crate::draft::{Filter, GeoRule, Rule, SubnetRule, Tier};
use gslb_model::filter::format_selector;
use gslb_model::format_subnet_rule;
use std::collections::{BTreeSet, HashSet};

/// Maximum weight in a rule of the `weighted` filter.
const CLIENT_WEIGHT_MAX: u16 = 250;

/// Formats a filter as an inline TOML table for a pool with `regions`. Returns `None` if the filter refers to none of
/// those regions.
pub(super) fn format_filter(filter: &Filter, regions: &BTreeSet<&str>) -> Option<String> {
    let known = |named: &[String]| {
        let mut seen = HashSet::new();
        let known = named.iter().filter(|id| regions.contains(id.as_str()) && seen.insert(*id));
        Some(known.cloned().collect::<Vec<_>>()).filter(|known| !known.is_empty())
    };
    let (field, rows): (&str, Vec<String>) = match filter {
        Filter::Geo(rules) => {
            let row = |rule: &GeoRule| {
                let regions = known(&rule.regions)?;
                let is_order = rule.is_order && regions.len() > 1;
                let field = if is_order { "order" } else { "regions" };
                Some(format!("{}, {field} = {}", format_selector(&rule.location), list(regions)))
            };
            ("rules", rules.iter().filter_map(row).collect())
        }
        Filter::Subnet(rules) => {
            let rows: String = rules.iter().filter_map(|rule| subnet_rule(rule, regions)).collect();
            return with_rows(filter, "rules", &rows);
        }
        Filter::Asn(rules) => {
            let row = |rule: &Rule<u32>| {
                Some(format!(
                    "asn = {:?}, regions = {}",
                    &*rule.clients,
                    list(known(&rule.regions)?)
                ))
            };
            ("rules", rules.iter().filter_map(row).collect())
        }
        Filter::WeightsByClient(rules) => {
            ("rules", rules.iter().filter_map(|rule| weights(rule, regions)).collect())
        }
        Filter::Failover(tiers) => {
            let tiers: Vec<(Vec<String>, &Tier)> =
                tiers.iter().filter_map(|tier| Some((known(&tier.regions)?, tier))).collect();
            if tiers.iter().all(|(regions, tier)| regions.len() == 1 && tier.min_healthy.is_none())
            {
                let order =
                    known(&tiers.into_iter().flat_map(|entry| entry.0).collect::<Vec<_>>())?;
                return Some(format!("{{ kind = \"failover\", order = {} }}", list(order)));
            }
            let row = |(regions, tier): (Vec<String>, &Tier)| match &tier.min_healthy {
                Some(min_healthy) => {
                    format!("regions = {}, min_healthy = {}", list(regions), quoted(min_healthy))
                }
                None => format!("regions = {}", list(regions)),
            };
            ("tiers", tiers.into_iter().map(row).collect())
        }
        _ => return Some(format!("{{ kind = {} }}", quoted(filter.kind()))),
    };
    let rows: String = rows.iter().map(|row| format!("        {{ {row} }},\n")).collect();
    with_rows(filter, field, &rows)
}

fn with_rows(filter: &Filter, field: &str, rows: &str) -> Option<String> {
    (!rows.is_empty())
        .then(|| format!("{{ kind = {}, {field} = [\n{rows}    ] }}", quoted(filter.kind())))
}

/// Formats a `subnet` rule for a pool with `regions`. A region that occurs in several choices keeps the best one.
fn subnet_rule(rule: &SubnetRule, regions: &BTreeSet<&str>) -> Option<String> {
    let mut seen = HashSet::new();
    let mut order: Vec<Vec<&String>> = Vec::new();
    for tied in &rule.regions {
        let known = tied.iter().filter(|id| regions.contains(id.as_str()) && seen.insert(*id));
        order.push(known.collect());
    }
    order.retain(|tied| !tied.is_empty());
    (!order.is_empty()).then(|| format_subnet_rule(&rule.clients, &order, "        "))
}

fn weights(rule: &Rule<String, (String, u64)>, regions: &BTreeSet<&str>) -> Option<String> {
    let known = || rule.regions.iter().filter(|(id, _)| regions.contains(id.as_str()));
    let largest = known().map(|(_, weight)| *weight).max()?;
    let pair = |(id, weight): &(String, u64)| {
        format!("{} = {}", key(id), scaled(*weight, largest, CLIENT_WEIGHT_MAX))
    };
    let pairs: Vec<String> = known().map(pair).collect();
    Some(format!("clients = {}, weights = {{ {} }}", list(rule.clients.iter()), pairs.join(", ")))
}
