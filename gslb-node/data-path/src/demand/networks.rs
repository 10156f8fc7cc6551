//! Finds the `subnet` rule or the `sources` that match a sampled query, so that a tally needs no client addresses.

use super::sampled_query::SampledQuery;
use super::{ClientPrefix, Sample};
use crate::compile::{Group, Steered, names_with_groups};
use crate::outlook::nested_groups;
use geo::Prefix;
use gslb_model::{Filter, Policy, PolicyId};
use gslb_state::{Feature, State};
use std::collections::BTreeMap;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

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

/// The prefixes of the `subnet` rules of each steered name.
#[derive(Default)]
pub(super) struct RuleNetworks<'s> {
    /// The policy of each name that has `subnet` rules, by the statistics key of the name.
    policies: HashMap<u64, &'s Policy>,
    /// The prefixes of the policies that have been needed so far.
    prefixes: HashMap<&'s PolicyId, BTreeSet<Prefix>>,
}

impl<'s> RuleNetworks<'s> {
    pub(super) fn new(state: &'s State) -> Self {
        let mut networks = Self::default();
        // Load shedding uses the tally, so older generations keep counting by location alone.
        if !state.steers_with(Feature::FullRanking) {
            return networks;
        }
        let has_rules = |policy: &&Arc<Policy>| policy.filters.iter().any(Filter::is_subnet);
        if !state.config.policies.values().any(|it| has_rules(&it)) {
            return networks;
        }
        let policy_of =
            |group: Group<'_>| state.config.policies.get(group.policy?).filter(has_rules);
        let mut known = HashMap::new();
        for (name, at, group) in names_with_groups(&state.config) {
            // A name without rules uses those of a nested name, which steers its clients next.
            let nested =
                || nested_groups(state, group).into_values().find_map(|it| policy_of(it.1));
            let policy = *known.entry(group).or_insert_with(|| policy_of(group).or_else(nested));
            let key = Steered::key_of_group(Steered::key_of(name.name.wire()), at);
            networks.policies.extend(policy.map(|policy| (key, &**policy)));
        }
        networks
    }

    /// Returns the longest prefix in the rules of the queried name that contains the whole network of the client.
    pub(super) fn matching(&mut self, sampled: &SampledQuery) -> Option<Prefix> {
        let policy = *self.policies.get(&sampled.name)?;
        let listed = || policy.filters.iter().flat_map(Filter::networks).collect();
        let prefixes = self.prefixes.entry(&policy.id).or_insert_with(listed);
        let (address, lengths) = (sampled.client.address(), 0..=sampled.client.length());
        let mut enclosing = lengths.rev().filter_map(|length| Prefix::containing(address, length));
        enclosing.find(|prefix| prefixes.contains(prefix))
    }
}
