//! Ranks the objects, such as pools and zones, by the build cost that they cause. Many objects of similar cost count as
//! one cause.

use gslb_model::{Config, DnsName, PoolId};
use std::collections::BTreeMap;

pub(super) const OBJECTS_NAMED: usize = 4;

/// The object kind to which the compiler attributes the cost of signing one steered name.
const STEERED_NAME: &str = "steered name";

/// Returns the causes of a cost with their amounts, largest first. Each item of `objects` has a label of the form `KIND
/// NAME`.
pub(super) fn ranked<'o>(
    objects: impl Iterator<Item = (&'o str, u64)>,
    config: &Config,
) -> Vec<(String, u64)> {
    let mut by_pool: BTreeMap<(&DnsName, &PoolId), u64> = BTreeMap::new();
    let mut by_kind: BTreeMap<&str, Vec<(&str, u64)>> = BTreeMap::new();
    for (object, amount) in objects.filter(|(_, amount)| *amount > 0) {
        let (kind, name) = object.rsplit_once(' ').unwrap_or((object, ""));
        match zone_and_pool(config, name).filter(|_| kind == STEERED_NAME) {
            Some(group) => *by_pool.entry(group).or_default() += amount,
            None => by_kind.entry(kind).or_default().push((object, amount)),
        }
    }
    let mut causes: Vec<_> = by_kind.into_values().flat_map(merge_similar).collect();
    // Count the steered names in the configuration rather than in the measured costs, because a trial build that was
    // stopped early has measured only some names.
    let mut counts: BTreeMap<(&DnsName, &PoolId), usize> = BTreeMap::new();
    for (name, steered) in config.names.iter() {
        if let Some(zone) = config.zone_of(name) {
            *counts.entry((&zone.name, &steered.pool)).or_default() += 1;
        }
    }
    let label = |(zone, pool): (&DnsName, &PoolId), count: usize| {
        let names = if count == 1 { "name" } else { "names" };
        format!("signing the {count} steered {names} of pool {pool} in zone {zone}")
    };
    let pools: Vec<_> = counts
        .into_iter()
        .filter_map(|(group, count)| {
            by_pool.get(&group).map(|amount| (label(group, count), *amount))
        })
        .collect();
    causes.extend(merge_similar(pools.iter().map(|(label, sum)| (label.as_str(), *sum)).collect()));
    causes.sort_unstable_by(|a, b| b.1.cmp(&a.1).then_with(|| a.0.cmp(&b.0)));
    let largest = causes.first().map_or(0, |(_, amount)| *amount);
    causes.retain(|(_, amount)| *amount > largest / 1_000);
    causes
}

fn zone_and_pool<'c>(config: &'c Config, name: &str) -> Option<(&'c DnsName, &'c PoolId)> {
    let name: DnsName = name.parse().ok()?;
    Some((&config.zone_of(&name)?.name, &config.names.get(&name)?.pool))
}

/// Merges objects of one kind into a single cause if their cost is spread widely. That is the case if the
/// `OBJECTS_NAMED` costliest objects account for less than half of the total.
fn merge_similar(mut objects: Vec<(&str, u64)>) -> Vec<(String, u64)> {
    objects.sort_unstable_by(|a, b| b.1.cmp(&a.1).then_with(|| a.0.cmp(b.0)));
    let amounts = || objects.iter().map(|(_, amount)| *amount);
    let (named, all): (u64, u64) = (amounts().take(OBJECTS_NAMED).sum(), amounts().sum());
    match objects.first() {
        Some((example, _)) if named < all / 2 => {
            vec![(format!("the sum of {} objects such as {example}", objects.len()), all)]
        }
        _ => objects.iter().map(|(object, amount)| ((*object).to_owned(), *amount)).collect(),
    }
}
