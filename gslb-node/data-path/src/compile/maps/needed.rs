//! Lists the region sets of a state, in order of priority for getting their own class table.

use crate::compile::decision::groups::names_by_group;
use crate::steer::{Classifier, Digest, MapKey, MapKeys};
use gslb_model::latency::Measured;
use gslb_model::{Config, Endpoint, Policy, PolicyId, Pool, PoolId, RegionId, Target};
use gslb_state::State;
use std::cmp::Reverse;
use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// A region set and its usage statistics.
#[derive(Debug)]
pub(super) struct RegionSetUse {
    pub(super) key: MapKey,
    pub(super) classifier: Classifier,
    /// Number of client networks that are listed in a filter or have measured RTTs.
    pub(super) networks: usize,
    /// The number of decision tables that use the set's classes while all endpoints are up.
    pub(super) decision_tables: usize,
    names: usize,
}

#[derive(Debug, Default)]
pub(super) struct NeededMaps {
    config: Arc<Config>,
    measured: Arc<Measured>,
    pub(super) sets: Vec<RegionSetUse>,
    /// The index into `sets` for each pool and policy.
    numbers: BTreeMap<(PoolId, PolicyId), usize>,
}

/// The region and address family of each endpoint in a pool, and the region weights that the pool declares. Pools share
/// a decision table if these properties and their policy are equal.
#[derive(PartialEq, Eq, Hash)]
enum Layout<'s> {
    Shared { endpoints: Vec<(&'s RegionId, Option<bool>)>, weights: Vec<(&'s RegionId, &'s u16)> },
    Own(&'s PoolId),
}

impl<'s> Layout<'s> {
    fn new(pool: &'s Pool, policy: &Policy) -> Self {
        if !crate::compile::decision::decisions::shares_tables(policy) {
            return Self::Own(&pool.id);
        }
        let region_and_family = |endpoint: &'s Endpoint| match endpoint.target {
            Target::Address(address) => (&endpoint.region, Some(address.is_ipv4())),
            Target::Alias(_) => (&endpoint.region, None),
        };
        let mut endpoints: Vec<_> = pool.endpoints.iter().map(region_and_family).collect();
        endpoints.sort_unstable();
        Self::Shared { endpoints, weights: pool.weights.iter().collect() }
    }
}

impl NeededMaps {
    pub(super) fn new(state: &State) -> Self {
        let config = &state.config;
        let (mut keys, mut layouts, mut groups) = (MapKeys::new(state), HashMap::new(), Vec::new());
        let (mut sets, mut numbers) = (Vec::new(), HashMap::new());
        let mut networks: HashMap<(Digest, Option<Digest>), usize> = HashMap::new();
        let mut measured_networks = None;
        let by_group = names_by_group(config);
        let pools = by_group.iter().flat_map(|(group, names)| {
            group.pools(state).map(move |pool| (pool, group.policy, names))
        });
        for (pool, policy, names) in pools {
            let policy = policy.and_then(|id| config.policies.get(id));
            let policy = policy
                .filter(|policy| policy.filters.iter().any(|filter| filter.depends_on_location()));
            let (Some(pool), Some(policy)) = (config.pools.get(pool), policy) else { continue };
            // The layout includes the regions, so pools with the same layout and policy have the same region set.
            let layout = layouts.entry((&policy.id, Layout::new(pool, policy)));
            let is_new = matches!(layout, Entry::Vacant(_));
            let number = *layout.or_insert_with(|| {
                let (key, classifier) = keys.key_and_classifier(Some(policy), pool);
                *numbers.entry(key).or_insert_with(|| {
                    let networks =
                        *networks.entry((key.filters, key.measured)).or_insert_with(|| {
                            let count = || classifier.measured_networks().count();
                            let measured = key
                                .measured
                                .map_or(0, |_| *measured_networks.get_or_insert_with(count));
                            classifier.named_networks().count() + measured
                        });
                    sets.push(RegionSetUse {
                        key,
                        classifier,
                        networks,
                        decision_tables: 0,
                        names: 0,
                    });
                    sets.len() - 1
                })
            });
            let Some(set) = sets.get_mut(number) else { continue };
            let by_region: usize = names.iter().map(|name| name.records.len()).sum();
            set.decision_tables += usize::from(is_new) + by_region;
            set.names += names.len();
            groups.push((&pool.id, &policy.id, number));
        }
        // Give priority to region sets with the `all` filter, because only a precomputed class table lists every
        // combination of regions that `all` can return. The sort is stable.
        sets.sort_by_key(|set| Reverse((set.classifier.answers_all(), set.names)));
        let mut sorted = vec![0; sets.len()];
        for (position, set) in sets.iter().enumerate() {
            if let Some(slot) = numbers.get(&set.key).and_then(|number| sorted.get_mut(*number)) {
                *slot = position;
            }
        }
        let by_pool = groups.into_iter().filter_map(|(pool, policy, number)| {
            Some(((pool.clone(), policy.clone()), *sorted.get(number)?))
        });
        let by_pool = by_pool.collect();
        let measured = Arc::clone(&state.latency.measured);
        Self { config: Arc::clone(config), measured, sets, numbers: by_pool }
    }

    pub(super) fn matches(&self, state: &State) -> bool {
        Arc::ptr_eq(&self.config, &state.config)
            && Arc::ptr_eq(&self.measured, &state.latency.measured)
    }

    /// Returns the index of a pool's region set, or `None` if the policy does not depend on location.
    pub(super) fn number(&self, pool: &PoolId, policy: &PolicyId) -> Option<usize> {
        self.numbers.get(&(pool.clone(), policy.clone())).copied()
    }
}
