//! A map of configuration objects with a secondary index that is built on first use.

use super::{EndpointId, PolicyId, Pool, PoolId, SteeredName};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;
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

/// Index from endpoint ID to the endpoint's pool and its position in that pool.
#[derive(Debug)]
pub struct EndpointIndex(HashMap<EndpointId, (PoolId, usize)>);

impl EndpointIndex {
    pub fn get(&self, endpoint: &str) -> Option<&(PoolId, usize)> {
        self.0.get(endpoint)
    }
}

impl Index<PoolId, Pool> for EndpointIndex {
    fn build(pools: &BTreeMap<PoolId, Arc<Pool>>) -> Self {
        let numbered = pools.values().flat_map(|pool| {
            let endpoints = pool.endpoints.iter().enumerate();
            endpoints.map(|(at, endpoint)| (endpoint.id.clone(), (pool.id.clone(), at)))
        });
        Self(numbered.collect())
    }
}

/// Index from pool ID to the policies of the steered names that use the pool.
#[derive(Debug)]
pub struct PoliciesInUse(BTreeMap<PoolId, BTreeSet<PolicyId>>);

impl PoliciesInUse {
    /// Returns each pool with the policies that steered names use for it. Pools that are never used with a policy are
    /// omitted.
    pub fn iter(&self) -> impl Iterator<Item = (&PoolId, &BTreeSet<PolicyId>)> {
        self.0.iter()
    }

    pub fn for_pool<'i>(&'i self, pool: &PoolId) -> impl Iterator<Item = &'i PolicyId> + use<'i> {
        self.0.get(pool).into_iter().flatten()
    }
}

impl<K> Index<K, SteeredName> for PoliciesInUse {
    fn build(names: &BTreeMap<K, Arc<SteeredName>>) -> Self {
        let mut found: BTreeMap<PoolId, BTreeSet<PolicyId>> = BTreeMap::new();
        for name in names.values() {
            let Some(policy) = &name.policy else { continue };
            match found.get_mut(&name.pool) {
                Some(policies) if policies.contains(policy) => {}
                Some(policies) => drop(policies.insert(policy.clone())),
                None => drop(found.insert(name.pool.clone(), [policy.clone()].into())),
            }
        }
        Self(found)
    }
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
