//! Groups the steered names that are answered alike, so that their answers are computed once.

use gslb_model::{Config, DnsName, PolicyId, PoolGroup, PoolId, RegionId, SteeredName};
use gslb_state::State;
use gslb_state::served::Hold;
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// The settings that determine the answers of a steered name. A name with `sources` has one value for each set of
/// sources.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Group<'s> {
    /// The only pool, or the pool with the largest declared weight.
    pub pool: &'s PoolId,
    pub policy: Option<&'s PolicyId>,
    /// Whether alias endpoints are replaced by their addresses. This can differ between the names of one pool.
    pub is_resolved: bool,
    /// If several pools share the answers, the name and the position in its [`SteeredName::groups`]. Names do not share
    /// such a group, because each has its own shifts.
    pub split: Option<(&'s DnsName, usize)>,
}

/// An owned [`Group`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct GroupKey {
    pool: PoolId,
    policy: Option<PolicyId>,
    is_resolved: bool,
    split: Option<(DnsName, usize)>,
}

impl From<Group<'_>> for GroupKey {
    fn from(group: Group<'_>) -> Self {
        Self {
            pool: group.pool.clone(),
            policy: group.policy.cloned(),
            is_resolved: group.is_resolved,
            split: group.split.map(|(name, at)| (name.clone(), at)),
        }
    }
}

impl GroupKey {
    pub(crate) fn group(&self) -> Group<'_> {
        Group {
            pool: &self.pool,
            policy: self.policy.as_ref(),
            is_resolved: self.is_resolved,
            split: self.split.as_ref().map(|(name, at)| (name, *at)),
        }
    }
}

impl<'s> Group<'s> {
    /// Returns whether `pools` has one of the group's pools, or its fallback pool.
    pub(crate) fn uses_any(self, state: &State, pools: &BTreeSet<PoolId>) -> bool {
        if pools.is_empty() {
            return false;
        }
        let policy = self.policy.and_then(|id| state.config.policies.get(id));
        let fallback = policy.and_then(|policy| policy.all_down.pool());
        self.pools(state).chain(fallback).any(|pool| pools.contains(pool))
    }

    /// Returns the sites at which a node without a quorum holds this group's names, or `None` if they are not held.
    pub fn hold(self, state: &'s State) -> Option<&'s Hold> {
        if state.holds.groups.is_empty() {
            return None;
        }
        state.holds.of(self.policy?, self.pools(state))
    }

    /// Returns the pool by which messages about `regions` refer to the group: the main pool, unless only another pool
    /// has endpoints there.
    pub(crate) fn pool_in<'r>(
        self,
        state: &'s State,
        regions: impl IntoIterator<Item = &'r RegionId> + Copy,
    ) -> &'s PoolId {
        let is_there = |pool: &&PoolId| {
            regions.into_iter().any(|region| state.config.pool_reaches(pool, region))
        };
        std::iter::once(self.pool).chain(self.pools(state)).find(is_there).unwrap_or(self.pool)
    }

    /// Returns the group of a name's main pool alone.
    pub(crate) fn new(name: &'s SteeredName, is_resolved: bool) -> Self {
        Self { pool: &name.pool, policy: name.policy.as_ref(), is_resolved, split: None }
    }

    /// Returns the groups of a name, in the order of [`SteeredName::groups`].
    pub fn all_of(name: &'s SteeredName, is_resolved: bool) -> impl Iterator<Item = Self> {
        let plain = Self::new(name, is_resolved);
        let listed = name.groups().into_iter().enumerate().filter_map(move |(at, group)| {
            let main = group.entries.iter().rev().max_by_key(|entry| entry.weight)?;
            let split = (group.entries.len() > 1).then_some((&name.name, at));
            Some(Self { pool: &main.pool, split, ..plain })
        });
        listed.chain(name.pools.is_empty().then_some(plain))
    }

    /// Returns the pools, each with its share while all are healthy.
    pub fn shares<'a>(self, state: &'a State) -> Vec<(&'a PoolId, f64)>
    where
        's: 'a,
    {
        let listed = self.split.and_then(|(name, at)| {
            let name = state.config.names.get(name)?;
            let group = name.groups().into_iter().nth(at)?;
            Some(group.pool_ids().zip(pool_shares(state, name, &group)).collect())
        });
        listed.unwrap_or_else(|| vec![(self.pool, 1.0)])
    }

    pub fn pools<'a>(self, state: &'a State) -> std::vec::IntoIter<&'a PoolId>
    where
        's: 'a,
    {
        self.pools_in(&state.config).into_iter()
    }

    pub fn pools_in<'a>(self, config: &'a Config) -> Vec<&'a PoolId>
    where
        's: 'a,
    {
        let listed = |(name, at)| config.names.get(name)?.pools_by_group().into_iter().nth(at);
        self.split.and_then(listed).unwrap_or_else(|| vec![self.pool])
    }
}

/// Returns each group of each steered name, with its position among the name's groups.
pub fn names_with_groups(
    config: &Config,
) -> impl Iterator<Item = (&SteeredName, usize, Group<'_>)> {
    let resolved: HashSet<_> = config.resolved_names().into_iter().map(|name| &name.name).collect();
    config.names.values().flat_map(move |name| {
        let name: &SteeredName = name;
        let groups = Group::all_of(name, resolved.contains(&name.name));
        groups.enumerate().map(move |(at, group)| (name, at, group))
    })
}

/// Returns the steered names of each group.
pub fn names_by_group(config: &Config) -> BTreeMap<Group<'_>, Vec<&SteeredName>> {
    let mut groups: BTreeMap<Group<'_>, Vec<&SteeredName>> = BTreeMap::new();
    for (name, _, group) in names_with_groups(config) {
        let names = groups.entry(group).or_default();
        if names.last().is_none_or(|last| last.name != name.name) {
            names.push(name);
        }
    }
    groups
}

/// Returns the fraction of a group's answers that each of its pools gets while all are healthy. A standby has 0.
pub fn pool_shares(state: &State, name: &SteeredName, group: &PoolGroup<'_>) -> Vec<f64> {
    state.pool_millionths(name, group).into_iter().map(|it| f64::from(it) / 1e6).collect()
}
