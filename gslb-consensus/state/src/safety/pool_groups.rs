//! The safety checks for names with several pools, which judge a group of pools as a whole.

use super::remaining::Remaining;
use crate::State;
use crate::traffic::shifts::shares_under;
use gslb_model::percent::format_per_mille;
use gslb_model::{DnsName, Endpoint, Pool, PoolGroup, PoolId, RegionId, SteeredName};
use std::collections::BTreeSet;

impl State {
    /// Returns, for each group in which names use a pool, the other pools of that group. Returns `None` if the pool
    /// never shares a group.
    fn peers<'s>(
        &'s self,
        pool: &'s PoolId,
    ) -> Option<impl Iterator<Item = impl Iterator<Item = &'s Pool>>> {
        let others = move |group: &'s Vec<PoolId>| {
            let ids = group.iter().filter(move |id| *id != pool);
            ids.filter_map(|id| self.config.pools.get(id).map(AsRef::as_ref))
        };
        Some(self.config.names.index().groups_of(pool)?.iter().map(others))
    }

    /// Returns whether the clients of a pool have no endpoint outside `region`, in the pool or in a pool beside it.
    pub(super) fn is_confined_to(&self, pool: &Pool, region: &RegionId) -> bool {
        let is_inside = |pool: &Pool| pool.endpoints.iter().all(|endpoint| endpoint.is_in(region));
        is_inside(pool)
            && self.peers(&pool.id).is_none_or(|mut all| all.any(|mut group| group.all(is_inside)))
    }

    /// Like `remaining`, but also counts the pools that take over the clients of `pool` in all its groups.
    pub(crate) fn remaining_with_peers(&self, pool: &Pool, gone: Option<&RegionId>) -> Remaining {
        let groups = self.peers(&pool.id).into_iter().flatten();
        let best = groups.map(|group| group.map(|peer| self.remaining(peer, gone)).max());
        self.remaining(pool, gone).max(best.min().flatten().unwrap_or(Remaining::Nothing))
    }

    /// Returns the names with a group of several pools that has lost its last region, or has only standbys left.
    /// Groups in one region are exempt, because their clients stay on that region.
    pub(super) fn lost_groups(
        &self,
        before: &Self,
        touched: &BTreeSet<&PoolId>,
    ) -> Vec<(&DnsName, Remaining)> {
        let index = self.config.names.index();
        if touched.iter().all(|pool| index.groups_of(pool).is_none()) {
            return Vec::new();
        }
        let mut lost = Vec::new();
        for name in self.config.names.values().filter(|name| !name.pools.is_empty()) {
            // A change to the name's own entries is judged by its answers, before it is proposed.
            if before.config.names.get(&name.name).is_none_or(|old| old.pools != name.pools) {
                continue;
            }
            let worse = name.groups().into_iter().filter_map(|group| {
                let is_touched = group.pool_ids().any(|pool| touched.contains(pool));
                if group.entries.len() < 2 || !is_touched || before.is_in_one_region(&group) {
                    return None;
                }
                let left = self.remaining_in_group(name, &group);
                (left < before.remaining_in_group(name, &group)).then_some(left)
            });
            lost.extend(worse.min().map(|left| (&name.name, left)));
        }
        lost
    }

    fn is_in_one_region(&self, group: &PoolGroup<'_>) -> bool {
        let pools = group.pool_ids().filter_map(|id| self.config.pools.get(id));
        let mut regions = pools.flat_map(|pool| &pool.endpoints).map(Endpoint::physical_region);
        regions.next().is_none_or(|first| regions.all(|region| region == first))
    }

    fn remaining_in_group(&self, name: &SteeredName, group: &PoolGroup<'_>) -> Remaining {
        let remaining = |(id, share): (&PoolId, u32)| {
            let best = if share > 0 { Remaining::Region } else { Remaining::WithoutWeight };
            Some(self.remaining(self.config.pools.get(id)?, None).min(best))
        };
        let pools = group.pool_ids().zip(self.pool_millionths(name, group));
        pools.filter_map(remaining).fold(Remaining::Down, Ord::max)
    }

    /// Describes the violation if a shift changes the share of a pool by more than `max_step` percentage points, either
    /// now or when it expires.
    pub(super) fn shift_step(&self, before: &Self, max_step: u16) -> Option<String> {
        let changed = gslb_model::differing(&before.shifts, &self.shifts).into_iter();
        let names = changed.filter_map(|name| self.config.names.get(name));
        for name in names.filter(|name| before.config.names.get(&name.name) == Some(name)) {
            for group in name.groups() {
                let previous = before.pool_millionths(name, &group);
                let now = self.pool_millionths(name, &group);
                if let Some(step) = excessive_step(name, &group, &previous, &now, max_step, "") {
                    return Some(step);
                }

                let lasting =
                    self.shifts_of(&name.name).iter().filter(|shift| shift.expires_ms.is_none());
                let later = shares_under(name, &group, lasting);
                if let Some(step) =
                    excessive_step(name, &group, &now, &later, max_step, " when it expires")
                {
                    return Some(step);
                }
            }
        }
        None
    }
}

/// Describes the first pool of `group` whose share changes by more than `max_step` percentage points. The shares `from`
/// and `to` are in millionths, and `when` ends the sentence.
fn excessive_step(
    name: &SteeredName,
    group: &PoolGroup<'_>,
    from: &[u32],
    to: &[u32],
    max_step: u16,
    when: &str,
) -> Option<String> {
    let name = &name.name;
    for (pool, (from, to)) in group.pool_ids().zip(from.iter().zip(to)) {
        let [from, to] =
            [from, to].map(|share| u16::try_from((share + 500) / 1_000).unwrap_or(u16::MAX));
        if from.abs_diff(to) > max_step.saturating_mul(10) {
            let [from, to] = [from, to].map(format_per_mille);
            return Some(format!(
                "the share of pool {pool} in {name} would go from {from} to {to}{when}"
            ));
        }
    }
    None
}
