//! Walks along the aliases to steered names, inwards or outwards.

use crate::State;
use gslb_model::limits::NESTED_ALIASES_MAX;
use gslb_model::{DnsName, Endpoint, Pool, PoolId, RegionId};
use std::collections::BTreeSet;

/// The pools of a nested name that a walk enters.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum NestedPools {
    /// The pools without `sources`.
    Public,
    All,
}

impl State {
    /// Returns the pools behind the aliases among `endpoints` at any depth, except those in `known`.
    pub fn pools_behind<'s>(
        &'s self,
        endpoints: impl Iterator<Item = &'s Endpoint>,
        mut known: BTreeSet<&'s PoolId>,
        entered: NestedPools,
    ) -> Vec<&'s Pool> {
        let nested = |it: &'s Endpoint| self.config.names.get(self.steered_target(it)?);
        let (mut open, mut found) = (Vec::from_iter(endpoints.filter_map(nested)), Vec::new());
        while let Some(name) = open.pop() {
            let ids = match entered {
                NestedPools::Public => Vec::from_iter(name.public_pools()),
                NestedPools::All => Vec::from_iter(name.pool_ids()),
            };
            for pool in ids
                .into_iter()
                .filter(|id| known.insert(id))
                .filter_map(|id| self.config.pools.get(id))
            {
                open.extend(pool.endpoints.iter().filter_map(nested));
                found.push(&**pool);
            }
        }
        found
    }

    /// Returns the endpoints of a region, and those of the steered names behind them.
    pub fn endpoints_behind<'s>(
        &'s self,
        pool: &'s Pool,
        region: &RegionId,
    ) -> Vec<(&'s Pool, &'s Endpoint)> {
        let own = || pool.endpoints.iter().filter(|it| it.region == *region);
        let inner = self.pools_behind(own(), [&pool.id].into(), NestedPools::Public);
        let inner =
            inner.into_iter().flat_map(|pool| pool.endpoints.iter().map(move |it| (pool, it)));
        own().map(|it| (pool, it)).chain(inner).collect()
    }

    /// Returns `pools` and the pools that can take over their clients in some name: those of the same group, and those
    /// behind the other aliases of an outer name. The result is sorted by ID.
    pub fn with_alternatives(&self, mut pools: BTreeSet<PoolId>) -> Vec<&Pool> {
        self.add_outer_pools(&mut pools);
        let groups = pools.iter().filter_map(|id| self.config.names.index().groups_of(id));
        let ids = BTreeSet::from_iter(groups.flatten().flatten().chain(&pools));
        let mut found =
            Vec::from_iter(ids.into_iter().filter_map(|id| Some(&**self.config.pools.get(id)?)));
        let (endpoints, known) =
            (found.iter().flat_map(|it| &it.endpoints), found.iter().map(|it| &it.id).collect());
        let inner = self.pools_behind(endpoints, known, NestedPools::Public);
        found.extend(inner);
        found.sort_unstable_by_key(|it| &it.id);
        found
    }

    /// Adds the pools whose aliases depend on any of `pools`, directly or through other aliases.
    pub fn add_outer_pools(&self, pools: &mut BTreeSet<PoolId>) {
        let mut affected = BTreeSet::new();
        for _ in 0..=NESTED_ALIASES_MAX {
            let is_affected = |host: &&DnsName| {
                let name = self.steered_name_of(host).and_then(|name| self.config.names.get(name));
                name.is_some_and(|name| self.reachable_pools(name).any(|pool| pools.contains(pool)))
            };
            let known = affected.len();
            affected.extend(self.own_hosts.keys().filter(is_affected));
            if affected.len() == known {
                return;
            }
            let outer = self.config.endpoints().filter(|(_, endpoint)| {
                self.alias_of(endpoint).is_some_and(|host| affected.contains(host))
            });
            pools.extend(outer.map(|(pool, _)| pool.id.clone()));
        }
    }
}
