//! Derives the weights of regions and endpoints from the traffic that each server gets in the source.

use super::merge::{Merger, Placed};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum factor by which fractional weights are multiplied to make them whole numbers.
const FACTOR_MAX: u32 = 100;

impl Merger<'_> {
    /// Returns the traffic of the active servers in each tier that determines weights.
    fn traffic(&self) -> impl Iterator<Item = BTreeMap<Placed, f64>> {
        let has_weights = !self.source.shape.weights.is_empty();
        let is_single = self.source.shape.max_answers == Some(1);
        let tiers = self.source.tiers().into_iter();
        let tiers = tiers.filter(move |(depth, _, tier)| {
            !tier.is_unlisted || has_weights || (is_single && *depth == 0)
        });
        tiers.map(|(.., tier)| {
            let mut traffic: BTreeMap<Placed, f64> = BTreeMap::new();
            for (at, amount) in &tier.members {
                let placed = self.placed.get(*at).filter(|placed| !self.standby.contains(placed));
                placed
                    .into_iter()
                    .for_each(|placed| *traffic.entry(*placed).or_default() += amount);
            }
            traffic
        })
    }

    pub(super) fn region_weights(&self, is_one_answer: bool) -> BTreeMap<String, u64> {
        let by_region = self.traffic().map(|servers| {
            let mut regions: BTreeMap<usize, f64> = BTreeMap::new();
            servers
                .into_iter()
                .for_each(|((slot, _), amount)| *regions.entry(slot).or_default() += amount);
            regions
        });
        let tied = if is_one_answer { BTreeMap::new() } else { whole_weights(by_region) };
        let source = self.source.shape;
        let active = self.members().filter(|(_, placed)| !self.standby.contains(placed));
        let used: BTreeSet<usize> = active
            .filter(|(member, _)| source.weight_of(&member.group) > 0)
            .map(|(_, placed)| placed.0)
            .collect();
        let largest = tied.values().copied().max().unwrap_or(100);
        let weight = |slot: usize| match used.contains(&slot) || used.is_empty() {
            true => tied.get(&slot).copied().unwrap_or(largest),
            false => 0,
        };
        let weights: BTreeMap<String, u64> =
            (0..self.slots.len()).map(|slot| (slot.to_string(), weight(slot))).collect();
        if weights.values().min() == weights.values().max() { BTreeMap::new() } else { weights }
    }

    /// Returns the weights of the endpoints that need one.
    pub(super) fn endpoint_weights(&self, is_one_answer: bool) -> BTreeMap<Placed, u64> {
        let mut scopes: BTreeMap<Option<usize>, Vec<BTreeMap<Placed, f64>>> = BTreeMap::new();
        for tier in self.traffic() {
            let mut own: BTreeMap<Option<usize>, BTreeMap<Placed, f64>> = BTreeMap::new();
            for (placed, amount) in tier {
                own.entry((!is_one_answer).then_some(placed.0)).or_default().insert(placed, amount);
            }
            own.into_iter()
                .for_each(|(scope, servers)| scopes.entry(scope).or_default().push(servers));
        }
        let is_uneven = |servers: &BTreeMap<Placed, f64>| {
            let first = servers.values().next().copied().unwrap_or(1.0);
            servers.values().any(|amount| (amount / first - 1.0).abs() > 1e-6)
        };
        let uneven = scopes.into_values().filter(|tiers| tiers.iter().any(is_uneven));
        uneven.flat_map(|tiers| whole_weights(tiers.into_iter())).collect()
    }
}

/// Returns weights that have the ratios within each of `tiers`. If two tiers disagree, the earlier tier applies. A key
/// that is alone in all its tiers gets no weight.
pub(super) fn whole_weights<K: Ord + Copy>(
    tiers: impl Iterator<Item = BTreeMap<K, f64>>,
) -> BTreeMap<K, u64> {
    let mut weights: BTreeMap<K, f64> = BTreeMap::new();
    for tier in tiers.filter(|tier| tier.len() > 1) {
        let scale =
            tier.iter().find_map(|(key, amount)| Some(weights.get(key)? / amount)).unwrap_or(1.0);
        for (key, amount) in tier {
            weights.entry(key).or_insert(amount * scale);
        }
    }
    let is_whole = |value: f64| value > 0.5 && (value - value.round()).abs() < 1e-6;
    let factor = (1..=FACTOR_MAX)
        .map(f64::from)
        .find(|factor| weights.values().all(|w| is_whole(w * factor)));
    let factor = factor
        .unwrap_or_else(|| 1000.0 / weights.values().copied().fold(f64::MIN_POSITIVE, f64::max));
    weights
        .into_iter()
        .map(|(key, weight)| (key, ((weight * factor).round() as u64).max(1)))
        .collect()
}
