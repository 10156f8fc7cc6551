//! A map of configuration objects with a secondary index that is built on first use.

use super::{Endpoint, EndpointId, PolicyId, Pool, PoolId, SteeredName};
use hashbrown::HashTable;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, OnceLock};

/// A map of objects by ID with a lazily built index. Every mutable access discards the index, so it is never stale.
#[derive(Serialize, Deserialize)]
#[serde(
    transparent,
    bound(
        serialize = "K: Serialize, V: Serialize",
        deserialize = "K: Deserialize<'de> + Ord, V: Deserialize<'de>"
    )
)]
pub struct Indexed<K, V, I> {
    objects: BTreeMap<K, Arc<V>>,
    #[serde(skip)]
    index: OnceLock<I>,
}

/// An index that answers lookups without scanning all objects.
pub trait Index<K, V> {
    fn build(objects: &BTreeMap<K, Arc<V>>) -> Self;
}

impl<K, V, I: Index<K, V>> Indexed<K, V, I> {
    pub fn index(&self) -> &I {
        self.index.get_or_init(|| I::build(&self.objects))
    }
}

impl<K, V, I> Deref for Indexed<K, V, I> {
    type Target = BTreeMap<K, Arc<V>>;

    fn deref(&self) -> &Self::Target {
        &self.objects
    }
}

impl<K, V, I> DerefMut for Indexed<K, V, I> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.index.take();
        &mut self.objects
    }
}

impl<K, V, I> From<BTreeMap<K, Arc<V>>> for Indexed<K, V, I> {
    fn from(objects: BTreeMap<K, Arc<V>>) -> Self {
        Self { objects, index: OnceLock::new() }
    }
}

impl<K, V, I> Default for Indexed<K, V, I> {
    fn default() -> Self {
        BTreeMap::new().into()
    }
}

/// Clones the objects without the index, because a clone is usually modified next.
impl<K: Clone, V, I> Clone for Indexed<K, V, I> {
    fn clone(&self) -> Self {
        self.objects.clone().into()
    }
}

impl<K: PartialEq, V: PartialEq, I> PartialEq for Indexed<K, V, I> {
    fn eq(&self, other: &Self) -> bool {
        self.objects == other.objects
    }
}

impl<K: Eq, V: Eq, I> Eq for Indexed<K, V, I> {}

impl<K: fmt::Debug, V: fmt::Debug, I> fmt::Debug for Indexed<K, V, I> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.objects.fmt(f)
    }
}

/// Index from endpoint ID to the endpoint and its pool.
#[derive(Debug)]
pub struct EndpointIndex {
    pools: Vec<Arc<Pool>>,
    /// Positions, hashed by the ID of their endpoint. A map with the IDs as keys would be three times as large.
    positions: HashTable<Position>,
    hasher: RandomState,
    /// The endpoints with a host name. Each change looks for them many times, and most configurations have few.
    with_host_names: Vec<Position>,
}

#[derive(Clone, Copy, Debug)]
struct Position {
    pool: u32,
    endpoint: u32,
}

impl Position {
    fn resolve(self, pools: &[Arc<Pool>]) -> Option<(&Arc<Pool>, &Endpoint)> {
        let pool = pools.get(self.pool as usize)?;
        Some((pool, pool.endpoints.get(self.endpoint as usize)?))
    }

    fn id(self, pools: &[Arc<Pool>]) -> Option<&EndpointId> {
        self.resolve(pools).map(|(_, endpoint)| &endpoint.id)
    }
}

impl EndpointIndex {
    pub fn get(&self, id: &EndpointId) -> Option<(&Arc<Pool>, &Endpoint)> {
        let has_id = |position: &Position| position.id(&self.pools) == Some(id);
        self.positions.find(self.hasher.hash_one(id), has_id)?.resolve(&self.pools)
    }

    pub(crate) fn with_host_names(&self) -> impl Iterator<Item = (&Arc<Pool>, &Endpoint)> {
        self.with_host_names.iter().filter_map(|position| position.resolve(&self.pools))
    }
}

impl Index<PoolId, Pool> for EndpointIndex {
    fn build(pools: &BTreeMap<PoolId, Arc<Pool>>) -> Self {
        let pools: Vec<Arc<Pool>> = pools.values().cloned().collect();
        let count = pools.iter().map(|pool| pool.endpoints.len()).sum();
        let (mut positions, hasher) = (HashTable::with_capacity(count), RandomState::new());
        let hash = |position: &Position| position.id(&pools).map_or(0, |id| hasher.hash_one(id));
        let mut with_host_names = Vec::new();
        for (pool, declared) in (0..).zip(&pools) {
            for (endpoint, settings @ Endpoint { id, .. }) in (0..).zip(&declared.endpoints) {
                // Before validation, an ID may occur twice. The last endpoint with the ID wins.
                let has_id = |position: &Position| position.id(&pools) == Some(id);
                let position = Position { pool, endpoint };
                positions.entry(hash(&position), has_id, hash).insert(position);
                with_host_names.extend(settings.has_host_name().then_some(position));
            }
        }
        Self { pools, positions, hasher, with_host_names }
    }
}

/// Index from pool ID to the policies of the steered names that use the pool, and to the pools beside it.
#[derive(Debug)]
pub struct PoliciesInUse {
    policies: BTreeMap<PoolId, Box<[PolicyId]>>,
    /// All groups of each pool that shares some group with another pool.
    groups: BTreeMap<PoolId, BTreeSet<Vec<PoolId>>>,
    /// The links between the main pool of a name and its other pools, in both directions, with the name's policy.
    links: BTreeMap<PoolId, BTreeSet<(PoolId, PolicyId)>>,
    /// The pools of the names with `single_site`.
    pub single_site: BTreeSet<PoolId>,
}

impl PoliciesInUse {
    /// Returns each pool with the policies that steered names use for it. Pools that are never used with a policy are
    /// omitted.
    pub fn iter(&self) -> impl Iterator<Item = (&PoolId, &[PolicyId])> {
        self.policies.iter().map(|(pool, policies)| (pool, &**policies))
    }

    pub fn for_pool<'i>(&'i self, pool: &PoolId) -> impl Iterator<Item = &'i PolicyId> + use<'i> {
        self.policies.get(pool).into_iter().flatten()
    }

    pub fn links_of(&self, pool: &PoolId) -> impl Iterator<Item = &(PoolId, PolicyId)> {
        self.links.get(pool).into_iter().flatten()
    }

    /// Returns the groups in which names use a pool, or `None` if the pool never shares a group with another pool.
    pub fn groups_of(&self, pool: &PoolId) -> Option<&BTreeSet<Vec<PoolId>>> {
        self.groups.get(pool)
    }
}

impl<K> Index<K, SteeredName> for PoliciesInUse {
    fn build(names: &BTreeMap<K, Arc<SteeredName>>) -> Self {
        let (mut used, mut links) = (BTreeSet::new(), BTreeMap::<_, BTreeSet<_>>::new());
        for (name, policy) in names.values().filter_map(|name| Some((name, name.policy.as_ref()?)))
        {
            used.extend(name.pool_ids().map(|pool| (pool, policy)));
            for other in name.pool_ids().filter(|id| **id != name.pool) {
                links.entry(name.pool.clone()).or_default().insert((other.clone(), policy.clone()));
                links.entry(other.clone()).or_default().insert((name.pool.clone(), policy.clone()));
            }
        }
        let used = Vec::from_iter(used);
        let by_pool = used.chunk_by(|(a, _), (b, _)| a == b).filter_map(|pairs| {
            let policies = pairs.iter().map(|(_, policy)| PolicyId::clone(policy));
            Some((pairs.first()?.0.clone(), policies.collect()))
        });
        let single_site = names
            .values()
            .filter(|it| it.single_site)
            .flat_map(|it| it.pool_ids())
            .cloned()
            .collect();
        Self {
            policies: by_pool.collect(),
            groups: shared_groups(names.values()),
            links,
            single_site,
        }
    }
}

fn shared_groups<'n>(
    names: impl Iterator<Item = &'n Arc<SteeredName>> + Clone,
) -> BTreeMap<PoolId, BTreeSet<Vec<PoolId>>> {
    let mut found: BTreeMap<PoolId, BTreeSet<Vec<PoolId>>> = BTreeMap::new();
    if names.clone().all(|name| name.pools.is_empty()) {
        return found;
    }
    let mut groups = BTreeSet::new();
    groups.extend(names.flat_map(|name| name.pools_by_group()));
    for group in groups {
        for pool in &group {
            found
                .entry((*pool).clone())
                .or_default()
                .insert(group.iter().copied().cloned().collect());
        }
    }
    found.retain(|_, groups| groups.iter().any(|group| group.len() > 1));
    found
}

#[cfg(test)]
mod tests {
    use crate::{Config, document};
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    fn traffic_file() -> String {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.pool("web");
        file.endpoint("f1", "fra").address("192.0.2.1");
        file.pool("api");
        file.endpoint("a1", "fra").address("192.0.2.2");
        file.endpoint("a2", "fra").address("192.0.2.3");
        file.finish()
    }

    #[test]
    fn endpoint_index_is_rebuilt_after_changes() {
        let mut config = document::read(&traffic_file(), None, &|_| Err(String::new())).unwrap();
        let pool_of = |config: &Config, id: &str| {
            let found = config.endpoint(&id.parse().unwrap());
            found.map(|(pool, endpoint)| format!("{} {}", pool.id, endpoint.id))
        };
        assert_eq!(pool_of(&config, "a2").as_deref(), Some("api a2"));
        let mut api = (*config.pools["api"]).clone();
        api.endpoints.remove(0);
        config.pools.insert(api.id.clone(), Arc::new(api));
        assert_eq!(pool_of(&config, "a1"), None);
        assert_eq!(pool_of(&config, "a2").as_deref(), Some("api a2"));
        config.pools.remove("api");
        assert_eq!(pool_of(&config, "a2"), None);
        assert_eq!(pool_of(&config, "f1").as_deref(), Some("web f1"));
    }
}
