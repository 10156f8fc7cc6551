//! Walks along the aliases to steered names, inwards or outwards.

use crate::State;
use gslb_model::limits::NESTED_ALIASES_MAX;
use gslb_model::{DnsName, Endpoint, Pool, PoolId, RegionId};
use std::collections::{BTreeMap, BTreeSet};

/// The pools of a nested name that a walk enters.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum NestedPools {
    /// The pools without `sources`.
    Public,
    All,
}

impl State {
    /// Returns the endpoints in `start` and those behind their aliases at any depth. The pools in `known` are not entered.
    /// The order is part of the results of `apply`.
    fn walk_inwards<'s>(
        &'s self,
        start: impl Iterator<Item = (&'s Pool, &'s Endpoint)>,
        mut known: BTreeSet<&'s PoolId>,
        entered: NestedPools,
    ) -> Vec<(&'s Pool, &'s Endpoint)> {
        let (mut open, mut found) = (Vec::from_iter(start), Vec::new());
        while let Some((pool, endpoint)) = open.pop() {
            found.push((pool, endpoint));
            let Some(name) = self.steered_target(endpoint).and_then(|it| self.config.names.get(it))
            else {
                continue;
            };
            let ids = match entered {
                NestedPools::Public => Vec::from_iter(name.public_pools()),
                NestedPools::All => Vec::from_iter(name.pool_ids()),
            };
            for inner in ids
                .into_iter()
                .filter(|id| known.insert(id))
                .filter_map(|id| self.config.pools.get(id))
            {
                open.extend(inner.endpoints.iter().map(|it| (&**inner, it)));
            }
        }
        found
    }

    /// Returns some pools and the pools behind their aliases, sorted by ID.
    pub fn with_inner_pools<'p>(
        &self,
        ids: impl Iterator<Item = &'p PoolId>,
        entered: NestedPools,
    ) -> Vec<&Pool> {
        let pools = ids.filter_map(|id| self.config.pools.get(id));
        let mut found = BTreeMap::from_iter(pools.map(|it| (&it.id, &**it)));
        let start =
            found.values().flat_map(|pool| pool.endpoints.iter().map(move |it| (*pool, it)));
        let all = self.walk_inwards(start, found.keys().copied().collect(), entered);
        found.extend(all.into_iter().map(|(pool, _)| (&pool.id, pool)));
        found.into_values().collect()
    }

    /// Returns the endpoints of a region, and those of the steered names behind them.
    pub fn endpoints_behind<'s>(
        &'s self,
        pool: &'s Pool,
        region: &RegionId,
    ) -> Vec<(&'s Pool, &'s Endpoint)> {
        let own = pool.endpoints.iter().filter(|it| it.region == *region).map(|it| (pool, it));
        self.walk_inwards(own, [&pool.id].into(), NestedPools::Public)
    }

    /// Returns `pools` and the pools that can take over their clients in some name: those of the same group, and those
    /// behind the other aliases of an outer name.
    pub fn with_alternatives(&self, mut pools: BTreeSet<PoolId>) -> Vec<&Pool> {
        self.add_outer_pools(&mut pools);
        let groups = pools.iter().filter_map(|id| self.config.names.index().groups_of(id));
        self.with_inner_pools(groups.flatten().flatten().chain(&pools), NestedPools::Public)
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
