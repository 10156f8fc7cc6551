//! Relates each field of the traffic state to the pools and regions that it affects. The compiler skips all other pools.

use gslb_model::{Config, Pool, PoolId, RegionId, differing};
use gslb_state::Replica;
use gslb_state::served::Holds;
use gslb_state::{OverrideTarget, Split, Splits, State, Structure, Traffic};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Returns the pools whose view or steered names may differ between two states, or `None` if any pool may be affected.
///
/// This function must compare every part of the state that [`PoolView`](super::pool_view::PoolView) reads.
pub fn changed_pools(old: &State, new: &State) -> Option<BTreeSet<PoolId>> {
    let Traffic {
        weights,
        shifts,
        splits,
        overrides,
        health,
        drills,
        load_shedding,
        manual_shares,
        awaiting_failback,
        slow_starts,
        disputed,
        excluded_addresses,
        degraded_addresses,
        server_shares,
        brakes: _,
        offline_regions,
        rescued,
        holds,
        settling,
        held,
        active_sites,
        undone_moves,
        error_shares,
        cname_targets,
    } = new.traffic();
    if !has_same_structure(old, new) || old.drills.running != drills.running {
        return None;
    }
    let mut pools = redeclared_pools(&old.config, new)?;
    let mut endpoints = BTreeSet::from_iter(old.disputed.symmetric_difference(disputed));
    endpoints.extend(old.health.agreed.differing(&health.agreed).map(|it| it.key));
    endpoints.extend(differing(&old.server_shares, server_shares));
    endpoints.extend(differing(&old.excluded_addresses, excluded_addresses));
    endpoints.extend(differing(&old.degraded_addresses, degraded_addresses));
    endpoints.extend(differing(&old.rescued, rescued));
    endpoints.extend(differing(&old.settling, settling));
    endpoints.extend(differing(&old.held, held));

    let mut regions = BTreeSet::from_iter(differing(&old.weights.regions, &weights.regions));
    regions.extend(old.offline_regions.symmetric_difference(offline_regions));
    regions.extend(differing(&old.load_shedding, load_shedding));
    regions.extend(differing(&old.manual_shares, manual_shares));

    let pairs = differing(&old.weights.pools, &weights.pools).into_iter();
    let pairs = pairs.chain(differing(&old.slow_starts, slow_starts));
    let pairs = pairs.chain(differing(&old.awaiting_failback, awaiting_failback));
    let pairs = pairs.chain(differing(&old.error_shares, error_shares));
    pools.extend(differing(&old.undone_moves, undone_moves).into_iter().cloned());
    pools.extend(pairs.map(|(pool, _)| pool.clone()));
    pools.extend(differing(&old.active_sites, active_sites).into_iter().cloned());
    pools.extend(differing(&old.splits, splits).into_iter().cloned());
    pools.extend(pools_with_other_holds(&old.holds, holds, &new.config));

    for target in differing(&old.overrides, overrides) {
        match target {
            OverrideTarget::Region(region) => regions.insert(region),
            OverrideTarget::Endpoint(endpoint) => endpoints.insert(endpoint),
            OverrideTarget::Pool(pool, _) => pools.insert(pool.clone()),
        };
    }
    let config = &new.config;
    let shifted =
        differing(&old.shifts, shifts).into_iter().filter_map(|name| config.names.get(name));
    pools.extend(shifted.flat_map(|name| name.pool_ids()).cloned());
    pools.extend(endpoints.into_iter().filter_map(|id| Some(config.endpoint(id)?.0.id.clone())));
    if old.cname_targets != *cname_targets {
        pools.extend(pools_with_other_deleted_hosts(old, new));
    }
    pools.extend(pools_with_other_shares(old, new, &regions));
    new.add_outer_pools(&mut pools);
    Some(pools)
}

/// Returns the pools whose names are held differently, or whose leader is demoted in only one of the states.
fn pools_with_other_holds(old: &Holds, new: &Holds, config: &Config) -> Vec<PoolId> {
    let mut pools = Vec::new();
    for group in differing(&old.groups, &new.groups) {
        pools.extend(group.pools.iter().cloned());
    }
    for leader in old.safeguards.demoted.symmetric_difference(&new.safeguards.demoted) {
        pools.extend(config.endpoint(leader).map(|(pool, _)| pool.id.clone()));
    }
    pools
}

/// Returns the pools in which the host name of an endpoint has been deleted, or exists again.
fn pools_with_other_deleted_hosts(old: &State, new: &State) -> Vec<PoolId> {
    let before = old.endpoints_with_deleted_hosts();
    let after = new.endpoints_with_deleted_hosts();
    let changed = before.symmetric_difference(&after).filter_map(|id| new.config.endpoint(id));
    changed.map(|(pool, _)| pool.id.clone()).collect()
}

/// Returns the pools that use one of the changed `regions`, and those whose weights have a new scale.
fn pools_with_other_shares(old: &State, new: &State, regions: &BTreeSet<&RegionId>) -> Vec<PoolId> {
    // Declared pool weights are scaled differently while any runtime weight exists. Setting the first runtime weight or
    // clearing the last one therefore affects every pool that declares weights.
    let is_rescaled = has_weights(old) != has_weights(new);
    if !is_rescaled && regions.is_empty() {
        return Vec::new();
    }

    let touched = new.config.pools.values().filter(|pool| {
        let mut own = pool.endpoints.iter().flat_map(|endpoint| endpoint.regions());
        (is_rescaled && !new.pool_weights(pool).is_empty()) || own.any(|id| regions.contains(id))
    });
    touched.map(|pool| pool.id.clone()).collect()
}

fn has_weights(state: &State) -> bool {
    !(state.weights.regions.is_empty() && state.weights.pools.is_empty())
}

/// Returns the pools that a configuration change may affect, including removed pools. Returns `None` if a region has
/// changed.
fn redeclared_pools(old: &Arc<Config>, state: &State) -> Option<BTreeSet<PoolId>> {
    if Arc::ptr_eq(old, &state.config) {
        return Some(BTreeSet::new());
    }
    let Config { regions, pools, policies, names, zones: _, monitors: _, places: _ } =
        &*state.config;
    if *regions != old.regions {
        return None;
    }
    let mut changed = BTreeSet::from_iter(differing(&old.pools, pools));
    let changed_names = differing(&old.names, names).into_iter();
    let versions = changed_names.flat_map(|name| [old.names.get(name), names.get(name)]).flatten();
    changed.extend(versions.flat_map(|name| name.pool_ids()));
    let policies = BTreeSet::from_iter(differing(&old.policies, policies));
    if !policies.is_empty() {
        let users = names.index().iter();
        let users = users.filter(|(_, used)| used.iter().any(|id| policies.contains(id)));
        changed.extend(users.map(|(pool, _)| pool));
    }
    // Any other object can decide whether an alias is resolved, and to which addresses.
    let has_alias = |pool: &Arc<Pool>| pool.families(None).alias;
    let with_alias =
        pools.values().filter(|pool| has_alias(pool) || has_alias(&state.followed_pool(pool)));
    changed.extend(with_alias.map(|pool| &pool.id));
    Some(changed.into_iter().cloned().collect())
}

/// Returns whether two states have the same structure apart from the configuration, as far as pools depend on it.
fn has_same_structure(old: &State, new: &State) -> bool {
    let Structure {
        config: _,
        latency,
        hosts,
        own_hosts,
        kept_addresses,
        previous_targets,
        legacy,
        serials: _,
        dnssec: _,
        places: _,
        dynamic_records: _,
        secondary_zones: _,
        sticky: _,
    } = new.structure();
    Arc::ptr_eq(&old.latency.measured, &latency.measured)
        && old.generation == new.generation
        && old.legacy == *legacy
        && old.hosts == *hosts
        && old.own_hosts == *own_hosts
        && old.kept_addresses == *kept_addresses
        && old.previous_targets == *previous_targets
}

/// Keeps the traffic state of the objects that `active` still serves, although the `pending` configuration removes them.
pub(crate) fn keep_removed_objects(state: &mut State, active: &State, pending: &Config) {
    let Traffic {
        shifts,
        splits,
        slow_starts,
        awaiting_failback,
        load_shedding,
        manual_shares,
        overrides,
        active_sites,
        undone_moves,
        error_shares,
        // `pending_change` keeps these four fields, also for changed objects.
        weights: _,
        health: _,
        excluded_addresses: _,
        server_shares: _,
        // The latest values of these fields apply.
        drills: _,
        brakes: _,
        disputed: _,
        offline_regions: _,
        rescued: _,
        holds: _,
        settling: _,
        degraded_addresses: _,
        held: _,
        cname_targets: _,
    } = active.traffic();
    let is_removed = |(pool, region): &(PoolId, RegionId)| !pending.pool_reaches(pool, region);
    keep(&mut state.error_shares, error_shares, is_removed);
    keep(&mut state.undone_moves, undone_moves, |id| !pending.pools.contains_key(id));
    keep(&mut state.slow_starts, slow_starts, is_removed);
    for (name, all) in shifts.iter() {
        let Some(old) = active.config.names.get(name) else { continue };
        let new = pending.names.get(name).map(AsRef::as_ref);
        let gone = all.iter().filter(|shift| !state.shifts_of(name).contains(shift));
        let ended = Vec::from_iter(gone.filter(|shift| !shift.has_same_weights(old, new)).cloned());
        if !ended.is_empty() {
            Arc::make_mut(&mut state.shifts).entry(name.clone()).or_default().splice(..0, ended);
        }
    }
    keep_splits(state, active, splits, pending);
    keep(&mut state.awaiting_failback, awaiting_failback, is_removed);
    for (id, site) in active_sites.iter().filter(|(_, it)| it.chosen.is_some()) {
        let latest = state.active_sites.get(id);
        if latest.is_none_or(|it| {
            it.regions == site.regions
                || !it.regions.iter().any(|new| active.config.pool_reaches(id, new))
        }) {
            copy_entry(&mut state.active_sites, id, site);
        }
    }
    keep(&mut state.load_shedding, load_shedding, |id| !pending.regions.contains_key(id));
    keep(&mut state.manual_shares, manual_shares, |id| !pending.regions.contains_key(id));
    keep(&mut state.overrides, overrides, |target| !target.exists(pending));
}

/// Keeps the active splits that the `pending` configuration ends, and fits the latest ones to the regions that are
/// still served. A region that is missing from a split would get its own weight.
fn keep_splits(state: &mut State, active: &State, active_splits: &Splits, pending: &Config) {
    for (id, latest) in Arc::clone(&state.splits).iter() {
        let Some(pool) = active.config.pools.get(id) else { continue };
        let fitted: Option<Vec<Split>> = latest.iter().map(|split| split.fitted_to(pool)).collect();
        if let Some(fitted) = fitted.filter(|fitted| fitted != latest) {
            Arc::make_mut(&mut state.splits).insert(id.clone(), fitted);
        }
    }
    for (id, all) in active_splits {
        if state.split_of(id).is_none() && active.splits_after(id, pending).is_empty() {
            copy_entry(&mut state.splits, id, all);
        }
    }
}

/// Copies the entries of `active` that are missing from `map` because the pending configuration dropped them.
fn keep<K: Ord + Clone, V: Clone>(
    map: &mut Arc<impl Replica<Content = BTreeMap<K, V>>>,
    active: &BTreeMap<K, V>,
    is_dropped: impl Fn(&K) -> bool,
) {
    for (key, value) in active {
        if !map.content().contains_key(key) && is_dropped(key) {
            copy_entry(map, key, value);
        }
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "the serving set keeps entries of the active state until the pending configuration is built"
)]
fn copy_entry<K: Ord + Clone, V: Clone>(
    table: &mut Arc<impl Replica<Content = BTreeMap<K, V>>>,
    key: &K,
    value: &V,
) {
    Arc::make_mut(table).content_of_copy().insert(key.clone(), value.clone());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compile::AnswerSource;
    use crate::compile::pool::name_index::NameIndex;
    use crate::tests::{set_health, state};
    use gslb_state::command::{ClearOverride, SetOverride, SetWeight};
    use gslb_state::{Command, OverrideKind, SlowStart};
    use gslb_test_traffic::TrafficFile;
    use proptest::prelude::*;

    fn traffic_file() -> String {
        let mut file = TrafficFile::default();
        file.region("r0");
        file.region("r1");
        file.region("r2");
        file.monitor("m", "tcp").port(80);
        file.pool("p0").monitor("m").value("partial_weight", true);
        file.endpoint("e0", "r0").address("192.0.2.1");
        file.pool("p1").monitor("m").value("weights", "{ r0 = 3, r1 = 1 }");
        file.endpoint("e1", "r0").address("192.0.2.2");
        file.endpoint("e2", "r1").string("site", "r2").address("192.0.2.3");
        file.pool("p2").monitor("m");
        file.endpoint("e3", "r2").address("192.0.2.4");
        file.policy("spare").string("all_down", "fallback").string("fallback_pool", "p2");
        file.filter("weighted");
        file.name("a.g.example", "p0").policy("spare");
        file.name("b.g.example", "p1");
        file.name("c.g.example", "p2");
        file.finish()
    }

    /// Applies one kind of change, selected by `change`. `target` and `is_on` select its object and value.
    fn changed(before: &State, (change, target, is_on): (u8, u8, bool)) -> State {
        let mut state = before.clone();
        let endpoint = format!("e{}", target % 4);
        let region: RegionId = format!("r{}", target % 3).parse().unwrap();
        let pool: PoolId = format!("p{}", target % 3).parse().unwrap();
        let (reason, pair) = ("test".to_owned(), (pool.clone(), region.clone()));
        let weight = |pool| SetWeight {
            region: region.clone(),
            pool,
            weight: is_on.then_some(target.into()),
            reason: reason.clone(),
            dial: target % 2 == 0,
            limit: None,
            app: None,
            earlier: Vec::new(),
        };
        let drain = |target| match is_on {
            true => Command::SetOverride(SetOverride {
                target,
                kind: OverrideKind::Drain,
                reason: reason.clone(),
                for_ms: None,
            }),
            false => Command::ClearOverride(ClearOverride { target, reason: reason.clone() }),
        };
        let tried = |command| before.dry_run(command).unwrap_or_else(|_| before.clone());
        match change {
            0 => set_health(&mut state, &[&endpoint], is_on),
            1 => _ = Arc::make_mut(&mut state.disputed).insert(endpoint.parse().unwrap()),
            2 => {
                _ = Arc::make_mut(&mut state.server_shares)
                    .insert(endpoint.parse().unwrap(), target)
            }
            3 => _ = Arc::make_mut(&mut state.load_shedding).insert(region.clone(), target.into()),
            4 => copy_entry(&mut state.awaiting_failback, &pair, &1),
            5 => {
                let start = SlowStart { keep: target.into(), ..SlowStart::default() };
                copy_entry(&mut state.slow_starts, &pair, &start);
            }
            6 => return tried(Command::SetWeight(weight(None))),
            7 => return tried(Command::SetWeight(weight(Some(pool)))),
            8 => return tried(drain(OverrideTarget::Region(region.clone()))),
            9 => return tried(drain(OverrideTarget::Pool(pool, region.clone()))),
            _ => return tried(drain(OverrideTarget::Endpoint(endpoint.parse().unwrap()))),
        }
        state
    }

    proptest! {
        #[test]
        fn every_changed_answer_source_is_found(
            changes in prop::collection::vec((0..11_u8, 0..100_u8, any::<bool>()), 1..12),
        ) {
            let mut old = state(&traffic_file());
            for change in changes {
                let new = changed(&old, change);
                let found = NameIndex::new(&new.config).served_by(&changed_pools(&old, &new).unwrap());
                for (position, name) in new.config.names.values().enumerate() {
                    let is_same = AnswerSource::for_name(&old, name) == AnswerSource::for_name(&new, name);
                    prop_assert!(is_same || found.contains(&position), "{}", name.name);
                }
                old = new;
            }
        }
    }

    #[test]
    fn failed_endpoint_affects_only_its_pool() {
        let old = state(&traffic_file());
        let found = changed_pools(&old, &changed(&old, (0, 1, false))).unwrap();
        assert_eq!(found, ["p1".parse().unwrap()].into());
        assert_eq!(NameIndex::new(&old.config).served_by(&found), [1]);
    }
}
