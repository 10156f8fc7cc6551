//! Finds the steered names that a pool serves, so that a health change does not visit the other names.

use gslb_model::region_records::RecordData;
use gslb_model::{Config, DnsName, PoolId, SteeredName};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

/// An index of the steered names of one configuration.
#[derive(Debug)]
pub(in crate::compile) struct NameIndex {
    /// The entries, in the order of [`Published::steered`](crate::compile::Published::steered).
    pub(in crate::compile) entries: Vec<Entry>,
    /// The names whose alias endpoints are resolved to addresses.
    pub(in crate::compile) resolved: HashSet<DnsName>,
    /// For each pool, the indexes into `entries` of the names that use it as one of their pools or as their fallback pool.
    by_pool: HashMap<PoolId, Vec<usize>>,
}

/// A steered entry: either the addresses of a name, or its per-region records of one type.
#[derive(Debug)]
pub(in crate::compile) struct Entry {
    pub(in crate::compile) name: Arc<SteeredName>,
    pub(in crate::compile) records: Option<(u16, RecordData)>,
}

impl NameIndex {
    pub(in crate::compile) fn new(config: &Config) -> Self {
        let entry = |name, records| Entry { name: Arc::clone(name), records };
        let addresses = config.names.values().map(|name| entry(name, None));
        let records = config
            .region_records()
            .map(|(name, rtype, data)| entry(name, Some((rtype, data.clone()))));
        let entries: Vec<Entry> = addresses.chain(records).collect();
        let mut by_pool: HashMap<PoolId, Vec<usize>> = HashMap::new();
        for (position, Entry { name, .. }) in entries.iter().enumerate() {
            let policy = name.policy.as_ref().and_then(|id| config.policies.get(id));
            let fallback = policy.and_then(|policy| policy.all_down.pool());
            for pool in fallback.into_iter().chain(name.pool_ids()) {
                by_pool.entry(pool.clone()).or_default().push(position);
            }
        }
        let resolved = config.resolved_names().into_iter().map(|name| name.name.clone()).collect();
        Self { entries, resolved, by_pool }
    }

    /// Returns the positions of the entries whose answers depend on any of `pools`, in ascending order.
    pub(super) fn served_by(&self, pools: &BTreeSet<PoolId>) -> Vec<usize> {
        let positions = pools.iter().filter_map(|pool| self.by_pool.get(pool)).flatten();
        let mut positions: Vec<usize> = positions.copied().collect();
        positions.sort_unstable();
        positions.dedup();
        positions
    }
}
