//! Finds the `subnet` rule or the `sources` that match a sampled query, so that a tally needs no client addresses.

use super::sampled_query::SampledQuery;
use super::{ClientPrefix, Sample};
use crate::compile::{Group, Steered, names_with_groups};
use crate::outlook::nested_groups;
use geo::Prefix;
use gslb_model::{Filter, Policy, PolicyId};
use gslb_state::State;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::collections::{BTreeSet, HashMap};

/// Maximum number of source networks in the tally of one node.
const SOURCE_RATES_MAX: usize = 2_048;

/// The key of a name, a source network, and queries per second. `None` stands for all sources that are not listed.
pub(super) type SourceRate = (u64, Option<ClientPrefix>, f32);

/// Sums the queries for the names with `sources`. A name that exceeds the limit is omitted as a whole.
pub(super) fn source_rates(sample: &Sample, state: &State) -> Vec<SourceRate> {
    let mut names = HashMap::new();
    for name in state
        .config
        .names
        .values()
        .filter(|name| name.pools.iter().any(|it| !it.sources.is_empty()))
    {
        let key = Steered::key_of(name.name.wire());
        for (at, group) in name.groups().into_iter().enumerate() {
            names.insert(Steered::key_of_group(key, at), (key, group.sources));
        }
    }
    let mut sums = BTreeMap::<u64, BTreeMap<Option<ClientPrefix>, f64>>::new();
    for (sampled, rate) in sample.rates().take_while(|_| !names.is_empty()) {
        let Some((name, sources)) = names.get(&sampled.name) else { continue };
        let is_listed = |it: &Prefix| {
            it.contains(sampled.source.address())
                || ClientPrefix::from_address(it.address()) == sampled.source
        };
        *sums
            .entry(*name)
            .or_default()
            .entry(sources.iter().any(is_listed).then_some(sampled.source))
            .or_default() += rate;
    }
    let mut all = Vec::new();
    for (name, rates) in sums {
        if all.len() + rates.len() <= SOURCE_RATES_MAX {
            all.extend(rates.into_iter().map(|(source, rate)| (name, source, rate as f32)));
        }
    }
    all
}

/// The prefixes of the `subnet` rules that steer the clients of each name.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct RuleNetworks {
    /// The index into `sets` for each name that has `subnet` rules, by the statistics key of the name.
    names: HashMap<u64, usize>,
    sets: Vec<BTreeSet<Prefix>>,
}

impl RuleNetworks {
    pub(super) fn new(state: &State) -> Self {
        let mut networks = Self::default();
        let has_rules = |policy: &Policy| policy.filters.iter().any(Filter::is_subnet);
        let policies = &state.config.policies;
        if !policies.values().any(|policy| has_rules(policy)) {
            return networks;
        }

        // The rules of a nested name steer the clients next, so they count too.
        let with_rules = |group: Group<'_>| -> BTreeSet<&PolicyId> {
            let nested = nested_groups(state, group).into_values().map(|(_, inner)| inner);
            let used = nested.chain([group]).filter_map(|group| policies.get(group.policy?));
            used.filter(|policy| has_rules(policy)).map(|policy| &policy.id).collect()
        };

        let mut by_group = HashMap::new();
        let mut indexes: HashMap<BTreeSet<&PolicyId>, usize> = HashMap::new();
        for (name, at, group) in names_with_groups(&state.config) {
            let ids = by_group.entry(group).or_insert_with(|| with_rules(group));
            if ids.is_empty() {
                continue;
            }
            let index = indexes.entry(ids.clone()).or_insert_with(|| {
                let filters = ids
                    .iter()
                    .filter_map(|id| policies.get(*id))
                    .flat_map(|policy| &policy.filters);
                networks.add_set(filters.flat_map(Filter::networks).collect())
            });
            networks
                .names
                .insert(Steered::key_of_group(Steered::key_of(name.name.wire()), at), *index);
        }
        networks
    }

    fn add_set(&mut self, prefixes: BTreeSet<Prefix>) -> usize {
        self.sets.push(prefixes);
        self.sets.len() - 1
    }

    /// Adds the prefixes that `other` has for the names with these keys. Returns whether any of them was new.
    pub(super) fn add_from(&mut self, other: &Self, keys: impl Iterator<Item = u64>) -> bool {
        let sets_before = self.sets.len();
        let mut unions: HashMap<(Option<usize>, usize), usize> = HashMap::new();
        for key in keys {
            let Some(&theirs) = other.names.get(&key) else { continue };
            let own = self.names.get(&key).copied();
            let index = *unions.entry((own, theirs)).or_insert_with(|| {
                let mut union = own.and_then(|own| self.sets.get(own)).cloned().unwrap_or_default();
                let count_before = union.len();
                union.extend(other.sets.get(theirs).into_iter().flatten());
                match own {
                    Some(own) if union.len() == count_before => own,
                    _ => self.add_set(union),
                }
            });
            self.names.insert(key, index);
        }
        self.sets.len() > sets_before
    }

    /// Returns the longest prefix in the rules of the queried name that contains the whole network of the client.
    pub(super) fn matching(&self, sampled: &SampledQuery) -> Option<Prefix> {
        let prefixes = self.sets.get(*self.names.get(&sampled.name)?)?;
        let (address, lengths) = (sampled.client.address(), 0..=sampled.client.length());
        let mut enclosing = lengths.rev().filter_map(|length| Prefix::containing(address, length));
        enclosing.find(|prefix| prefixes.contains(prefix))
    }
}
