//! Finds the splits whose end moves clients when a new configuration is applied.
//!
//! An apply that changes the declared weights is meant to replace the split, and gets a warning. Any other end is a
//! side effect, which the caller must accept. That includes a first weight for a standby that has no share.

use crate::context::finding::Finding;
use gslb_model::text::abbreviated_list;
use gslb_model::{Config, Pool, PoolId, RegionId, SteeredName};
use gslb_state::{PoolWeights, State, format_shares, shares_per_mille};
use std::collections::BTreeSet;

/// Maximum number of pools that a message names.
const LISTED_MAX: usize = 5;

/// Warns about the splits that other declared weights replace, unless these weights give the same shares.
pub(super) fn replaced_splits(before: &State, after: &State) -> Option<Finding> {
    let mut moves = Vec::new();
    for id in before.splits.keys().filter(|id| is_replaced(before, after, id)) {
        let Some(split) = before.split_of(id) else { continue };
        moves.extend(describe_move(before, after, id, id, &split.weights));
    }
    describe_ends(moves).map(Finding::reply)
}

/// Describes the other splits whose end moves clients, now or when a temporary split would have expired.
pub(crate) fn lost_splits(before: &State, after: &State) -> Option<String> {
    let mut moves = Vec::new();
    for (id, splits) in before.splits.iter() {
        if is_replaced(before, after, id) {
            continue;
        }
        for successor in successors(&before.config, &after.config, id) {
            if successor == id && after.split_of(id).is_some() {
                continue;
            }
            let mut newest_first = splits.iter().rev();
            moves.extend(
                newest_first
                    .find_map(|split| describe_move(before, after, id, successor, &split.weights)),
            );
        }
    }

    let ends = describe_ends(moves)?;
    Some(format!("{ends}. To choose the new shares instead, change or clear the split first"))
}

/// Returns whether the new configuration changes the declared weight of a region that takes part in a pool's split.
fn is_replaced(before: &State, after: &State, id: &PoolId) -> bool {
    let (Some(split), Some(pool)) = (before.split_of(id), before.config.pools.get(id)) else {
        return false;
    };
    let is_standby = |region: &RegionId| {
        pool.weights.get(region) == Some(&0) && split.weights.get(region) == Some(&0)
    };
    !before.regions_with_new_weights(id, &after.config).into_iter().all(is_standby)
}

fn describe_ends(moves: Vec<String>) -> Option<String> {
    if moves.is_empty() {
        return None;
    }
    Some(format!("this ends the split {}", abbreviated_list(moves, LISTED_MAX)))
}

/// Describes the shares that follow the weights `split` of the pool `id`. Returns `None` if no client moves.
fn describe_move(
    before: &State,
    after: &State,
    id: &PoolId,
    successor: &PoolId,
    split: &PoolWeights,
) -> Option<String> {
    let old = before.config.pools.get(id)?;
    let new = after.config.pools.get(successor)?;
    let weights = after.weights_by_region(new);

    let mut old_shares = PoolWeights::new();
    for (region, share) in shares_per_mille(split) {
        *old_shares.entry(new_region_id(old, new, &region).clone()).or_default() += share;
    }
    let mut new_shares = shares_per_mille(&weights);
    old_shares.retain(|_, share| *share > 0);
    new_shares.retain(|_, share| *share > 0);
    if old_shares == new_shares {
        return None;
    }
    Some(format!("of pool {id}: {} becomes {}", format_shares(split), format_shares(&weights)))
}

/// Returns the ID that a region of `old` has in `new`. A renamed region is recognized by its targets.
fn new_region_id<'p>(old: &Pool, new: &'p Pool, region: &'p RegionId) -> &'p RegionId {
    if new.regions().contains(region) {
        return region;
    }
    let own = old.endpoints.iter().filter(|endpoint| endpoint.region == *region);
    let targets = BTreeSet::from_iter(own.map(|endpoint| &endpoint.target));
    let moved = new.endpoints.iter().find(|endpoint| targets.contains(&endpoint.target));
    moved.map_or(region, |endpoint| &endpoint.region)
}

/// Returns the pools of `new` that serve the names of the pool `id`: that pool itself, or a pool with some of its
/// targets that replaces it. A name that moves to entirely different targets has no use for the split.
fn successors<'c>(old: &Config, new: &'c Config, id: &PoolId) -> BTreeSet<&'c PoolId> {
    let Some(pool) = old.pools.get(id) else { return BTreeSet::new() };
    let mut found = BTreeSet::new();
    for name in old.names.values().filter(|name| pools_of(old, name).any(|used| used == id)) {
        let Some(next) = new.names.get(&name.name) else { continue };
        if let Some(same) = pools_of(new, next).find(|used| *used == id) {
            found.insert(same);
        } else {
            let earlier = BTreeSet::from_iter(pools_of(old, name));
            found.extend(pools_of(new, next).filter(|used| !earlier.contains(used)));
        }
    }

    let targets = BTreeSet::from_iter(pool.endpoints.iter().map(|endpoint| &endpoint.target));
    found.retain(|other| {
        let mut endpoints = new.pools.get(*other).into_iter().flat_map(|pool| &pool.endpoints);
        *other == id || endpoints.any(|endpoint| targets.contains(&endpoint.target))
    });
    found
}

/// Returns the pools of a name, including its fallback pool.
fn pools_of<'c>(config: &'c Config, name: &'c SteeredName) -> impl Iterator<Item = &'c PoolId> {
    let policy = name.policy.as_ref().and_then(|id| config.policies.get(id));
    name.pool_ids().chain(policy.and_then(|policy| policy.all_down.pool()))
}
