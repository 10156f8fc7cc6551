//! Several pools behind one name.
//!
//! ```text
//! source of the query --longest prefix--> group of entries --weight--> pool --policy--> region
//! ```

use super::pool::{Families, Pool};
use super::steered::SteeredName;
use crate::config::Config;
use crate::id::{PoolId, RegionId};
use geo::Prefix;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// One of the pools of a steered name.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PoolEntry {
    pub pool: PoolId,
    /// The weight within the group, 0 to 1000. A pool with weight 0 is a standby.
    pub weight: u16,
    /// The only resolvers that get this entry, sorted. If empty, the entry serves the resolvers that no entry lists.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<Prefix>,
}

/// The entries that share the queries from some sources.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PoolGroup<'n> {
    /// Empty for the group that serves all other sources.
    pub sources: Vec<Prefix>,
    pub entries: Vec<&'n PoolEntry>,
}

impl fmt::Display for PoolEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.pool, self.weight)?;
        match self.sources.as_slice() {
            [] => Ok(()),
            [only] => write!(f, " for {only}"),
            [first, others @ ..] => write!(f, " for {first} and {} more", others.len()),
        }
    }
}

impl<'n> PoolGroup<'n> {
    pub fn pool_ids(&self) -> impl Iterator<Item = &'n PoolId> + Clone {
        self.entries.iter().map(|entry| &entry.pool)
    }
}

impl SteeredName {
    /// Returns the name with these entries, or `None` if there are none. One entry for all sources gives the short form.
    pub fn with_pools(self, mut pools: Vec<PoolEntry>) -> Option<Self> {
        let main = pools.iter().rev().max_by_key(|it| (it.sources.is_empty(), it.weight))?;
        let pool = main.pool.clone();
        if matches!(pools.as_slice(), [only] if only.sources.is_empty()) {
            pools.clear();
        }
        Some(Self { pool, pools, ..self })
    }

    /// Returns each pool of the name once.
    pub fn pool_ids(&self) -> impl Iterator<Item = &PoolId> + Clone {
        let is_first = |(at, entry): &(usize, &PoolEntry)| {
            self.pools.iter().take(*at).all(|earlier| earlier.pool != entry.pool)
        };
        let listed = self.pools.iter().enumerate().filter(is_first).map(|(_, entry)| &entry.pool);
        listed.chain(self.pools.is_empty().then_some(&self.pool))
    }

    /// Returns the pools that are not limited to some sources.
    pub fn public_pools(&self) -> impl Iterator<Item = &PoolId> + Clone {
        let listed = self.pools.iter().filter(|it| it.sources.is_empty()).map(|it| &it.pool);
        listed.chain(self.pools.is_empty().then_some(&self.pool))
    }

    pub fn uses_pool(&self, pool: &PoolId) -> bool {
        self.pool == *pool || self.pools.iter().any(|entry| entry.pool == *pool)
    }

    /// Returns the groups of `pools`, starting with the one without sources. A name in the short form has no groups.
    pub fn groups(&self) -> Vec<PoolGroup<'_>> {
        let mut by_source: BTreeMap<Option<Prefix>, Vec<usize>> = BTreeMap::new();
        for (at, entry) in self.pools.iter().enumerate() {
            let sources = entry.sources.iter().copied().map(Some);
            for source in sources.chain(entry.sources.is_empty().then_some(None)) {
                by_source.entry(source).or_default().push(at);
            }
        }
        let mut by_entries: BTreeMap<(bool, Vec<usize>), Vec<Prefix>> = BTreeMap::new();
        for (source, entries) in by_source {
            by_entries.entry((source.is_some(), entries)).or_default().extend(source);
        }
        let group = |((_, entries), sources): ((bool, Vec<usize>), _)| PoolGroup {
            sources,
            entries: entries.into_iter().filter_map(|at| self.pools.get(at)).collect(),
        };
        by_entries.into_iter().map(group).collect()
    }

    /// Returns the pools of each group. The short form counts as one group.
    pub fn pools_by_group(&self) -> Vec<Vec<&PoolId>> {
        match self.pools.is_empty() {
            true => vec![vec![&self.pool]],
            false => self.groups().iter().map(|group| group.pool_ids().collect()).collect(),
        }
    }

    /// Returns the entry that commands select by the ID of a pool: its entry without sources, or else its first entry.
    pub fn entry_of(&self, pool: &PoolId) -> Option<&PoolEntry> {
        let listed = self.pools.iter().filter(|entry| entry.pool == *pool);
        listed.min_by_key(|entry| !entry.sources.is_empty())
    }
}

impl Config {
    pub fn pools_of<'c>(&'c self, name: &'c SteeredName) -> impl Iterator<Item = &'c Arc<Pool>> {
        name.pool_ids().filter_map(|id| self.pools.get(id))
    }

    /// Returns the kinds of targets that some pools have together, in one region or in all.
    pub fn targets_in<'p>(
        &self,
        pools: impl IntoIterator<Item = &'p PoolId>,
        region: Option<&RegionId>,
    ) -> Families {
        let pools = pools.into_iter().filter_map(|id| self.pools.get(id));
        pools.map(|pool| pool.families(region)).sum()
    }
}
